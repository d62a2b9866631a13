// Moves the token from the address into the storage of this origin, which other ports of the host cannot read.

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
