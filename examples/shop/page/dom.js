/** Makes an element. Attributes that are `undefined` are left out, functions become listeners. */
export function element(name, attributes = {}, ...children) {
  const node = document.createElement(name)
  for (const [key, value] of Object.entries(attributes)) {
    if (typeof value === 'function') node.addEventListener(key, value)
    else if (value !== undefined) node.setAttribute(key, value)
  }
  node.append(...children)
  return node
}

export function find(selector) {
  const node = document.querySelector(selector)
  if (!node) throw new Error(`the page has no ${selector}`)
  return node
}

/** Skips unchanged text, so that it is not repainted or announced again. */
export function setText(node, text) {
  if (node.textContent !== text) node.textContent = text
}

export function setAttribute(node, name, value) {
  if (node.getAttribute(name) !== value) node.setAttribute(name, value)
}

const shown = new WeakMap()

/**
 * Makes the children of a node those of a list, in its order. `make(item)` returns `{ node, update(item) }`; a node
 * lives as long as its key is in the list, so that focus and animations survive every change.
 */
export function showList(parent, items, keyOf, make) {
  const before = shown.get(parent) ?? new Map()
  const after = new Map()
  shown.set(parent, after)
  let next = parent.firstElementChild
  for (const item of items) {
    const key = String(keyOf(item))
    const entry = before.get(key) ?? make(item)
    before.delete(key)
    after.set(key, entry)
    if (entry.node === next) next = next.nextElementSibling
    else parent.insertBefore(entry.node, next)
    entry.update(item)
  }
  for (const { node } of before.values()) node.remove()
}
