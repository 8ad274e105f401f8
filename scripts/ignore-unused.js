// node scripts/ignore-unused.js [PACKAGE]: writes .npmignore files in dist, which keep out of the package all code and declarations
// that no entry point, command or thread reaches. `postpack` removes them again.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { SAVED_SUFFIX } from './replaced-modules.js'

const root = resolve(process.argv[2] ?? '.')
const dist = join(root, 'dist')
const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
const compiled = new Set(
  readdirSync(dist, { recursive: true })
    .filter((path) => /\.(js|d\.ts)$/.test(path))
    .map((path) => join(dist, path)),
)

const entryPoints = Object.values({ ...manifest.exports, ...manifest.imports }).flatMap((target) =>
  [target['node-addons'] ?? target.default ?? [], target.types ?? []].flat(),
)
const used = new Set([
  ...[...entryPoints, ...Object.values(manifest.bin)].map((path) => join(root, path)),
  // These are loaded by computed paths.
  ...[...compiled].filter((path) => /-main\.js$|^bundles[\\/]/.test(relative(dist, path))),
])
// Every quoted relative path counts: an import, a lazy import or `new URL()`. Declarations name the source file.
for (const path of used)
  for (const [, stem] of readFileSync(path, 'utf8').matchAll(/['"](\.\.?\/[^'"\n]+)\.[jt]s['"]/g)) {
    const target = join(dirname(path), `${stem}${path.endsWith('.d.ts') ? '.d.ts' : '.js'}`)
    if (compiled.has(target)) used.add(target)
  }

// One file for each directory, because npm matches every rule of a file against every path below it.
const rules = new Map([[dist, ['*.tsbuildinfo', '*.map', `*${SAVED_SUFFIX}`]]])
for (const path of compiled)
  if (!used.has(path)) rules.set(dirname(path), [...(rules.get(dirname(path)) ?? []), `/${basename(path)}`])
for (const [directory, lines] of rules) writeFileSync(join(directory, '.npmignore'), `${lines.join('\n')}\n`)
