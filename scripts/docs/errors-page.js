import { pathToFileURL } from 'node:url'
import { globSync } from '../glob.js'
import { GENERATED, table } from './markdown.js'

const INTRODUCTION = `${GENERATED}
# Errors

Every error that fenbu throws is a \`FenbuError\` with a stable \`code\` (\`AREA_REASON\`), an \`outcome\` and, if there is one, a
\`cause\`. Test for a code with \`isFenbuError(error, 'RPC_DEADLINE_EXCEEDED')\`, which also recognises errors from another copy
of the package.

Use \`outcome\` to decide whether to retry:

| outcome | meaning | safe to retry? |
|---|---|---|
| \`not-executed\` | the operation did not run | yes |
| \`executed\` | the operation ran, and this error is its result | no |
| \`unknown\` | the operation may have run | only if it is idempotent |

The tables give the default outcome of each code. An individual error may have a more precise one.

`

/** The errors page, from the error tables of the compiled source. */
export async function errorsPage() {
  const tables = new Map()
  for (const path of globSync('dist', (path) => /[/-]errors\.js$|\/options\.js$/.test(path)))
    for (const [name, errors] of Object.entries(await import(pathToFileURL(path).href)))
      if (name.endsWith('_ERRORS')) tables.set(errors, name.slice(0, -'_ERRORS'.length))
  const sorted = [...tables].sort((a, b) => a[1].localeCompare(b[1], 'en'))
  return INTRODUCTION + sorted.map(([errors, area]) => section(area, errors)).join('\n')
}

function section(area, errors) {
  const rows = Object.entries(errors).map(([code, { outcome, meaning, remedy }]) => [
    `\`${code}\``,
    `\`${outcome}\``,
    meaning,
    remedy,
  ])
  return `## ${area}\n\n${table(['code', 'outcome', 'what happened', 'what to do'], rows)}\n`
}
