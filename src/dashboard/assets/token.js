// Handles the token that gives access to container logs. It is moved from the URL's fragment into `localStorage`, which
// pages on other ports of the host cannot read, and is sent in the Authorization header.

const KEY = "token";

/** Used if the browser blocks storage. */
let fallback = "";

/** @returns {boolean} Whether the address had a token. */
export function takeToken() {
  const token = /^#token=(\w+)$/.exec(location.hash)?.[1];
  if (!token) return false;
  history.replaceState(null, "", location.pathname + location.search);
  try {
    localStorage.setItem(KEY, token);
  } catch {
    fallback = token;
  }
  return true;
}

/** @returns {Record<string, string>} */
export function authorization() {
  let token = fallback;
  try {
    token ||= localStorage.getItem(KEY) ?? "";
  } catch {
    // The page says how to get a token.
  }
  return token ? { authorization: `Bearer ${token}` } : {};
}
