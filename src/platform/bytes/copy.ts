/** Copies bytes into new memory. `slice()` would not: sockets deliver a `Buffer`, whose `slice` shares memory. */
export function copyOf(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes)
}
