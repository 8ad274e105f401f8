// node scripts/bundle-console.js: writes the static files of `fenbu console` to web/console/dist.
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

const files = {
  'index.html': read(SOURCE, 'index.html'),
  'icon.svg': read('web/lab/page/icon.svg'),
  'console.css': `${read(directoryOf('uplot'), 'dist/uPlot.min.css')}\n${read(SOURCE, 'style.css')}`,
  'console.js': licenses.join('') + output[0].code,
}
mkdirSync(OUTPUT, { recursive: true })
// A console may be serving these files, so an unchanged one is not rewritten.
for (const [name, text] of Object.entries(files))
  if (!existsSync(join(OUTPUT, name)) || read(OUTPUT, name) !== text) writeFileSync(join(OUTPUT, name), text)
