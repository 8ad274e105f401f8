// npm run bench -- NAME: runs bench/NAME.js, which exports `title`, `run({ log, quick, only, flags })`, `report(result)` as
// Markdown, and perhaps `help`, `sections(result)`, and `options`, whose values are `flags`.
// Progress goes to stderr; the figures are the last line of stdout with --json.
import { readdirSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { compareWithCommit, reportComparison } from './harness/against.js'
import { machine } from './harness/machine.js'
import { writeSection } from './harness/page.js'

const OPTIONS = {
  json: { type: 'boolean', default: false },
  quick: { type: 'boolean', default: false },
  only: { type: 'string' },
  write: { type: 'string' },
  against: { type: 'string' },
  help: { type: 'boolean', default: false },
}
/** Odd, so that a median is a measured value. */
const AGAINST_ROUNDS = { full: 3, quick: 1 }
const NAMES = readdirSync(new URL('.', import.meta.url))
  .filter((file) => file.endsWith('.js') && file !== 'main.js')
  .map((file) => file.slice(0, -3))
  .sort()
const HELP = `npm run bench -- NAME [options]

NAME           ${NAMES.join(', ')}
--json         the figures in one line of JSON, the last of stdout
--quick        a short run, to see that it works; its figures mean little
--write FILE   puts the figures into a page, such as docs/reference/benchmarks.md; not with --quick
--against REV  runs the bench on that commit and on the working tree in ${AGAINST_ROUNDS.full} alternating rounds, and compares them
--help         this text, with NAME also what is particular to that bench`

const log = (line) => console.error(line)

async function main() {
  const own = NAMES.includes(process.argv[2]) ? (await load(process.argv[2])).options : {}
  const { name, json, quick, only, write, against, help, ...flags } = parsed(own)
  if (name === undefined) return help ? console.log(HELP) : misused('which bench?')
  if (!NAMES.includes(name)) return misused(`no bench ${name}`)
  const bench = await load(name)
  if (help) return console.log(bench.help === undefined ? HELP : `${HELP}\n${bench.help}`)
  if (quick && write !== undefined) return misused('the figures of a short run belong on no page')
  if (only !== undefined && !bench.help?.includes('--only')) return misused(`${name} takes no --only`)
  if (against !== undefined) {
    if (write !== undefined) return misused('a comparison with a commit belongs on no page')
    const args = argumentsOf({ quick, only, ...flags })
    const rounds = quick ? AGAINST_ROUNDS.quick : AGAINST_ROUNDS.full
    const comparison = await compareWithCommit(name, { commit: against, rounds, args, log })
    return console.log(json ? JSON.stringify(comparison) : reportComparison(comparison))
  }

  const started = { date: new Date().toISOString().slice(0, 10), quick, machine: machine() }
  const result = { ...(await bench.run({ log, quick, only: only?.split(','), flags })), ...started }
  const report = bench.report(result)
  const sections = bench.sections?.(result) ?? [{ name, title: bench.title, text: report }]
  if (write !== undefined)
    for (const one of sections) writeSection(write, one.name, one.title, result, one.text)
  console.log(
    json ? JSON.stringify(result) : `${quick ? 'A short run: the figures mean little.\n\n' : ''}${report}`,
  )
}

/** Turns parsed options back into arguments. */
function argumentsOf(options) {
  return Object.entries(options).flatMap(([option, value]) => {
    if (value === undefined || value === false) return []
    return value === true ? `--${option}` : `--${option}=${value}`
  })
}

function load(name) {
  return import(new URL(`./${name}.js`, import.meta.url).href)
}

function parsed(own) {
  try {
    const { values, positionals } = parseArgs({ options: { ...OPTIONS, ...own }, allowPositionals: true })
    return { ...values, name: positionals[0] }
  } catch (error) {
    return misused(error.message)
  }
}

function misused(why) {
  console.error(`${why}\n\n${HELP}`)
  process.exit(2)
}

try {
  await main()
} catch (error) {
  // What went wrong in a peer or on the machine needs no stack of ours, a bug does.
  console.error(error.name === 'Error' ? `bench: ${error.message}` : error)
  process.exitCode = 1
}
