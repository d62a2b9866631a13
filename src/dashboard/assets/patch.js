// Updates a DOM tree in place. Nodes that stay keep their focus, typed text, selection and scroll position.

/**
 * The selected text. Read once per update, because reading it after a change forces a layout.
 * @type {Range | undefined}
 */
let selected;
/** Whether the current update has left selected text as it was. */
let hasHeldBack = false;

/**
 * Makes `node` equal to `wanted`, whose children it may move. Elements with `data-keep` are left alone, and so is
 * selected text.
 * @param {Node} node
 * @param {Node} wanted
 * @returns {boolean} Whether a change to selected text was held back.
 */
export function patch(node, wanted) {
  const selection = getSelection();
  selected = selection && !selection.isCollapsed ? selection.getRangeAt(0) : undefined;
  hasHeldBack = false;
  patchNode(node, wanted);
  return hasHeldBack;
}

/**
 * @param {Node} node
 * @param {Node} wanted
 */
function patchNode(node, wanted) {
  if (node.isEqualNode(wanted)) return;
  if (node instanceof Element && wanted instanceof Element) {
    if (node.hasAttribute("data-keep")) return;
    for (const name of node.getAttributeNames()) {
      // `open` is kept, because it means that the user has expanded a `details` element.
      if (!wanted.hasAttribute(name) && name !== "open") node.removeAttribute(name);
    }
    for (const { name, value } of wanted.attributes) {
      if (node.getAttribute(name) !== value) node.setAttribute(name, value);
    }
    patchChildren(node, wanted);
  } else if (isSelected(node)) {
    hasHeldBack = true;
  } else {
    node.nodeValue = wanted.nodeValue;
  }
}

/**
 * @param {Element} parent
 * @param {Element} wanted
 */
function patchChildren(parent, wanted) {
  const unused = Map.groupBy(parent.childNodes, key);
  const children = [...wanted.childNodes].map((child) => {
    const existing = unused.get(key(child))?.shift();
    if (existing) patchNode(existing, child);
    return existing ?? child;
  });
  for (const child of [...unused.values()].flat()) child.remove();

  let cursor = parent.firstChild;
  for (const child of children) {
    // Moving a node drops its focus and selection, so the nodes before it are taken out and reinserted later instead.
    const isPinned = child.parentNode === parent && (child.contains(document.activeElement) || isSelected(child));
    while (isPinned && cursor && cursor !== child) {
      const obstacle = cursor;
      cursor = cursor.nextSibling;
      obstacle.remove();
    }
    if (child === cursor) cursor = cursor.nextSibling;
    else parent.insertBefore(child, cursor);
  }
}

/**
 * Siblings with the same key are matched in order.
 * @param {Node} node
 * @returns {string}
 */
function key(node) {
  return node instanceof Element ? `${node.nodeName}#${node.id}` : node.nodeName;
}

/**
 * @param {Node} node
 * @returns {boolean}
 */
function isSelected(node) {
  return selected?.intersectsNode(node) ?? false;
}
