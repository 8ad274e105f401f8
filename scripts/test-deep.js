// `npm run test:deep`: everything that is too slow for the CI gate, in parts whose results are recorded.
import { parseArgs } from 'node:util'
import { KINDS, listParts } from './deep/parts.js'
import { RECORD_DIRECTORY } from './deep/record.js'
import { runDeep } from './deep/run.js'

const allParts = await listParts()
const AREAS = [...new Set(allParts.map(({ area }) => area))]

const HELP = `npm run test:deep -- [AREA...] [--only KIND] [--again] [--seed N] [--status]

Runs the parts that have not passed, and records each result in ${RECORD_DIRECTORY}/AREA.json.
A pass is outdated, and its part runs again, once a file on which that part depends has changed.
Without areas it selects every part, which can take hours.

The kinds of parts:
  tests        the area's test files, with a fresh seed and four times the effort of the gate
  engines      its engine tests again on MySQL, RabbitMQ 4 and Valkey (needs micromamba)
  simulations  a long simulation of one protocol, or one run of the state explorer
  mutants      the mutants of the area's source

--only KIND  selects one kind; may be given several times
--again      runs the selected parts from their start, even if they have passed
--seed N     the same, with this seed
--status     prints the record of the selected parts and runs nothing

A part that failed or was interrupted keeps its seed. In the same clone and on the same inputs, it skips
the files and mutants that have passed. The run stops if the inputs of a part change meanwhile.
Nothing is recorded with FENBU_SEEDS below 1, or with a variable such as FENBU_SEED that changes the tests.
The exit code is 0 only if every selected part has passed.

Areas: ${AREAS.join(', ')}`

const options = readArguments()
try {
  const passed = await runDeep({ root: '.', allParts, env: process.env, log: console.log, ...options })
  process.exitCode = passed ? 0 : 1
} catch (error) {
  console.error(error.message)
  process.exitCode = 2
}

function readArguments() {
  try {
    const { values, positionals: areas } = parseArgs({
      options: {
        only: { type: 'string', multiple: true, default: KINDS },
        again: { type: 'boolean' },
        seed: { type: 'string' },
        status: { type: 'boolean' },
        help: { type: 'boolean', short: 'h' },
      },
      allowPositionals: true,
    })
    const { only: kinds, again, seed, status, help } = values
    if (help) {
      console.log(HELP)
      process.exit(0)
    }
    for (const area of areas) if (!AREAS.includes(area)) throw new Error(`Unknown area: ${area}`)
    for (const kind of kinds) if (!KINDS.includes(kind)) throw new Error(`Unknown kind of part: ${kind}`)
    if (seed !== undefined && !/^\d{1,15}$/.test(seed))
      throw new Error(`--seed must be a whole number of at most 15 digits, not ${seed}`)
    return { areas, kinds, again, seed: seed === undefined ? undefined : Number(seed), status }
  } catch (error) {
    console.error(`${error.message}\n\n${HELP}`)
    process.exit(2)
  }
}
