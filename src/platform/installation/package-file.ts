/** Locates a file by its path from the root of this package, which starts with a slash. */
export function packageFile(path: string): URL {
  // Turbopack and webpack take `new URL(path, import.meta.url)` for an asset, and fail if they cannot resolve
  // the path at build time. They do not follow a base that is a URL object.
  const thisModule = new URL(import.meta.url)
  return new URL(`../../..${path}`, thisModule)
}
