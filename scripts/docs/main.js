// `npm run docs`: writes the reference pages that are generated from the source. With `--check` it only compares them.
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { globSync } from '../glob.js'
import { cliPage } from './cli-page.js'
import { errorsPage } from './errors-page.js'
import { warningsPage } from './warnings-page.js'

const API = 'docs/reference/api'

if (!existsSync(join(import.meta.dirname, 'node_modules/typedoc')))
  execFileSync('npm', ['ci', '--silent', '--ignore-scripts', '--prefix', import.meta.dirname], {
    stdio: 'inherit',
  })
const { apiPages } = await import('./api-pages.js')

const pages = new Map([
  ['docs/reference/errors.md', await errorsPage()],
  ['docs/reference/warnings.md', warningsPage()],
  ['docs/reference/cli.md', await cliPage()],
  ...(await apiPages(API)),
])
const obsolete = existsSync(API) ? globSync(API, (path) => !pages.has(path)) : []
const changed = [...pages.keys()].filter(
  (path) => !existsSync(path) || readFileSync(path, 'utf8') !== pages.get(path),
)

if (process.argv.includes('--check')) {
  for (const path of [...changed, ...obsolete]) console.error(`${path} is out of date: run npm run docs`)
  process.exit(changed.length + obsolete.length === 0 ? 0 : 1)
}
for (const path of obsolete) rmSync(path)
for (const path of changed) {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, pages.get(path))
  console.log(`wrote ${path}`)
}
