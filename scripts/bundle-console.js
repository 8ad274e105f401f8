// node scripts/bundle-console.js: writes the static files of `fenbu console` to web/console/dist, and the simulator of
// `fenbu lab` to web/lab/dist.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { rolldown } from 'rolldown'

const SOURCE = 'web/console/src'
const OUTPUT = 'web/console/dist'

const read = (...path) => readFileSync(join(...path), 'utf8')
const directoryOf = (name) => dirname(createRequire(import.meta.url).resolve(`${name}/package.json`))

const bundle = await rolldown({ input: join(SOURCE, 'main.tsx'), platform: 'browser' })
const { output } = await bundle.generate({ minify: true, comments: false })
const licenses = ['preact', 'uplot'].map((name) => `/*! ${name}\n${read(directoryOf(name), 'LICENSE')}*/\n`)

const lab = await rolldown({ input: 'sim/models/lab/index.ts', platform: 'browser' })

const files = {
  [`${OUTPUT}/index.html`]: read(SOURCE, 'index.html'),
  [`${OUTPUT}/icon.svg`]: read('web/lab/page/icon.svg'),
  [`${OUTPUT}/console.css`]: `${read(directoryOf('uplot'), 'dist/uPlot.min.css')}\n${read(SOURCE, 'style.css')}`,
  [`${OUTPUT}/console.js`]: licenses.join('') + output[0].code,
  'web/lab/dist/lab.js': (await lab.generate()).output[0].code,
}
for (const [path, text] of Object.entries(files)) {
  mkdirSync(dirname(path), { recursive: true })
  // A server may be serving these files, so an unchanged one is not rewritten.
  if (!existsSync(path) || read(path) !== text) writeFileSync(path, text)
}
