import { existsSync, readdirSync } from 'node:fs'
import { sep } from 'node:path'
import { packageFile } from './package-file.ts'

const PAGE = /^\/web\/lab\/page\/[\w-]+\.(?:html|js|css|svg)$/
/** The compiled simulator, with the protocol cores that it runs. Only a clone of the repository has these files. */
const SIMULATOR = /^\/build(?:\/[\w-]+)+\.js$/
/** The pages of the manual to which the scenarios link. */
const CONCEPT = /^\/docs\/(?:zh-CN\/)?concepts\/[\w-]+\.md$/
/** The only module that the page imports. */
const ENTRY = '/build/sim/models/lab/index.js'

/**
 * Locates the file for a URL path of the lab; undefined for any path outside the page and the simulator. URL paths
 * mirror the repository's, so that imports resolve alike in the browser and in tools. The published package has the
 * modules as one bundle.
 */
export function labFile(path: string): URL | undefined {
  if (path === '/') return packageFile('/web/lab/page/index.html')
  if (path === ENTRY && !existsSync(packageFile(ENTRY))) return packageFile('/dist/bundles/lab.js')
  return PAGE.test(path) || SIMULATOR.test(path) ? packageFile(path) : undefined
}

/** Locates a concept page by its URL path; undefined for any other path. A static copy of the lab lacks these pages. */
export function conceptFile(path: string): URL | undefined {
  return CONCEPT.test(path) ? packageFile(path) : undefined
}

/** Lists the URL paths for which `labFile` locates a file. */
export function labPaths(): readonly string[] {
  const below = (directory: string): string[] =>
    readdirSync(packageFile(directory), { recursive: true, encoding: 'utf8' }).map(
      (name) => `${directory}/${name.replaceAll(sep, '/')}`,
    )
  const page = below('/web/lab/page').filter((path) => PAGE.test(path) && !path.endsWith('/index.html'))
  const isBundled = !existsSync(packageFile(ENTRY))
  const simulator = isBundled ? [ENTRY] : below('/build').filter((path) => SIMULATOR.test(path))
  return [...page, ...simulator, '/']
}

/** Locates the file for a URL path of the console; undefined for any path that is no view and no file of its page. */
export function consoleFile(path: string): URL | undefined {
  const name = /^\/[a-z]*$/.test(path) ? 'index.html' : /^\/([\w-]+\.(?:js|css|svg))$/.exec(path)?.[1]
  return name === undefined ? undefined : packageFile(`/web/console/dist/${name}`)
}
