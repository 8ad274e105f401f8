/** Locates the file for a URL path of the console's page; undefined for any other path. */
export function consoleFile(path: string): URL | undefined {
  const name = path === '/' ? 'index.html' : /^\/([\w-]+\.(?:js|css|svg))$/.exec(path)?.[1]
  return name === undefined ? undefined : new URL(`../../web/console/dist/${name}`, import.meta.url)
}
