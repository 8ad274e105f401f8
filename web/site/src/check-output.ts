import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** Stands for the host of the site when a relative URL is resolved. */
const ORIGIN = 'https://site.invalid'

/** Throws if a built page refers to a missing file or anchor, or loads from another host. VitePress checks only for missing pages. */
export function checkOutput(directory: string, base: string): void {
  const files = new Map(
    readdirSync(directory, { recursive: true, encoding: 'utf8' }).map((file) => [
      base + file,
      file.endsWith('.html') ? readFileSync(join(directory, file), 'utf8') : '',
    ]),
  )

  function problemOf(element: string, url: URL): string | undefined {
    if (url.origin !== ORIGIN) return element === 'a' ? undefined : 'is on another host'

    const path = decodeURI(url.pathname).replace(/\/$/, '/index.html')
    const html = files.get(path)
    if (html === undefined) return 'does not exist'

    // The lab's fragments name scenarios, not elements.
    if (url.hash === '' || path === `${base}lab/index.html`) return undefined
    return html.includes(` id="${decodeURIComponent(url.hash.slice(1))}"`) ? undefined : 'names no anchor'
  }

  const problems = new Set<string>()
  for (const [page, html] of files)
    for (const [, element = '', target = ''] of html.matchAll(
      /<(\w+)[^<>]*? (?:href|src|srcset)="([^"]*)"/g,
    )) {
      const problem = problemOf(element, new URL(target, ORIGIN + page))
      if (problem) problems.add(`${page}: ${target} ${problem}`)
    }
  if (problems.size > 0) throw new Error(`Correct these links:\n${[...problems].join('\n')}`)
}
