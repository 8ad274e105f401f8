import { existsSync, readdirSync } from 'node:fs'
import { packageFile } from './package-file.ts'

const PAGE = /^\/web\/lab\/page\/[\w-]+\.(?:html|js|css|svg)$/
/** The pages of the manual to which the scenarios link. */
const CONCEPT = /^\/docs\/(?:zh-CN\/)?concepts\/[\w-]+\.md$/
/** The only module that the page imports. */
const ENTRY = '/build/sim/models/lab/index.js'
const CLONE_BUNDLE = '/web/lab/dist/lab.js'
const PACKED_BUNDLE = '/dist/bundles/lab.js'

/**
 * Locates the file for a URL path of the lab; undefined for any path outside the page and the simulator. URL paths
 * mirror the repository's, so that imports resolve alike in the browser and in tools. The simulator is one bundle,
 * because a browser cannot resolve the packages that it imports.
 */
export function labFile(path: string): URL | undefined {
  if (path === '/') return packageFile('/web/lab/page/index.html')
  if (path === ENTRY) return packageFile(existsSync(packageFile(CLONE_BUNDLE)) ? CLONE_BUNDLE : PACKED_BUNDLE)
  return PAGE.test(path) ? packageFile(path) : undefined
}

/** Locates a concept page by its URL path; undefined for any other path. A static copy of the lab lacks these pages. */
export function conceptFile(path: string): URL | undefined {
  return CONCEPT.test(path) ? packageFile(path) : undefined
}

/** Lists the URL paths for which `labFile` locates a file. */
export function labPaths(): readonly string[] {
  const page = readdirSync(packageFile('/web/lab/page'))
    .map((name) => `/web/lab/page/${name}`)
    .filter((path) => PAGE.test(path) && !path.endsWith('/index.html'))
  return [...page, ENTRY, '/']
}

/** Locates the file for a URL path of the console; undefined for any path that is no view and no file of its page. */
export function consoleFile(path: string): URL | undefined {
  const name = /^\/[a-z]*$/.test(path) ? 'index.html' : /^\/([\w-]+\.(?:js|css|svg))$/.exec(path)?.[1]
  return name === undefined ? undefined : packageFile(`/web/console/dist/${name}`)
}
