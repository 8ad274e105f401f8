/** Formats an error: its message, followed by that of its root cause if that adds information. */
export function errorMessage(error: unknown): string {
  let root = error
  while (root instanceof Error && root.cause instanceof Error) root = root.cause
  const [first, last] = [error, root].map((one) => (one instanceof Error ? one.message : String(one)))
  return first === last || first?.includes(`${last}`) ? `${first}` : `${first}: ${last}`
}
