/** Returns the value that this tab saved before a reload, or undefined. */
export function load(name) {
  try {
    return JSON.parse(sessionStorage.getItem(keyOf(name))) ?? undefined
  } catch {
    return undefined
  }
}

export function save(name, value) {
  try {
    sessionStorage.setItem(keyOf(name), JSON.stringify(value))
  } catch {
    // Without session storage, the value lasts until the next reload.
  }
}

function keyOf(name) {
  return `fenbu-shop-${name}`
}
