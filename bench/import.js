// The time that an import of each entry point takes in a new process, against `import 'fenbu'` of release 0.2.0.
import { execFileSync } from 'node:child_process'
import { dirname } from 'node:path'
import { pathToFileURL } from 'node:url'
import { buildRelease, entryPoints } from '../test/release/released-build.js'
import { table } from './harness/page.js'
import { publish } from './harness/published.js'
import { median, rounded } from './harness/statistics.js'

export const title = 'Import'

const BASELINE_COMMIT = 'ee3025e4'
const ROUNDS = { full: 15, quick: 1 }
/** These would mostly measure Kysely and NestJS. */
const WITH_PEERS = ['fenbu/dal', 'fenbu/nestjs']

export async function run({ log, quick }) {
  log('building release 0.2.0 from the git history, and bundling the package')
  const released = entryPoints(await buildRelease(BASELINE_COMMIT))
  const current = [...entryPoints(dirname(publish()))].filter(([name]) => !WITH_PEERS.includes(name))
  const cases = [['baseline', released.get('fenbu')], ...current]

  const took = Object.fromEntries(cases.map(([name]) => [name, []]))
  for (let round = 1; round <= (quick ? ROUNDS.quick : ROUNDS.full); round++) {
    for (const [name, { code }] of cases) took[name].push(timeImport(code))
    log(
      `round ${round}: 0.2.0 ${Math.round(took.baseline.at(-1))} ms, fenbu ${Math.round(took.fenbu.at(-1))} ms`,
    )
  }

  const importMs = Object.fromEntries(cases.map(([name]) => [name, Math.round(median(took[name]))]))
  const ratioOf = (name) => Number((median(took[name]) / median(took.baseline)).toFixed(2))
  const ratios = Object.fromEntries(current.map(([name]) => [name, ratioOf(name)]))
  return { bench: 'import', ratios, importMs }
}

export function report({ ratios, importMs }) {
  const rows = Object.keys(ratios).map((name) => [
    `\`${name}\``,
    importMs[name],
    rounded(importMs.baseline / importMs[name]),
  ])
  return `${table(['entry point', 'ms', "times as fast as 0.2.0's `fenbu`"], rows)}

The time of one \`import()\` in a new process, with the package as it is published. Importing \`fenbu\` of release 0.2.0 took
${importMs.baseline} ms in the same rounds. The client of an engine is loaded later, when a URL names that engine.`
}

function timeImport(file) {
  const program = `
    const startedMs = performance.now()
    await import(${JSON.stringify(pathToFileURL(file).href)})
    console.log(performance.now() - startedMs)`
  return Number(
    execFileSync(process.execPath, ['--input-type=module', '--eval', program], { encoding: 'utf8' }),
  )
}
