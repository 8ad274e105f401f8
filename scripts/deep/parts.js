// Divides the deep run into parts. A part has an `area`, a `name`, a `kind`, a list of `items` (test files, mutants or one
// protocol), and `run(items, seed)`, which resolves to the items that `passed` and the names of what `failed`.
import { readFileSync } from 'node:fs'
import { rolldown } from 'rolldown'
import { testFiles } from '../test-levels.js'
import { runMutants, runScript, runTestFiles } from './runners.js'

const LONG = ['--events', '50000000']
const SEEDS = ['--seeds', '3000']
/** Arguments of `npm run sim` for each protocol, by area. */
const SIMULATIONS = {
  'atomic-commit': { '2pc': LONG, '3pc': LONG, '2pc-shared': SEEDS },
  consensus: {
    raft: LONG,
    zab: LONG,
    'multi-paxos': LONG,
    paxos: LONG,
    'zab-datagrams': LONG,
  },
  coordination: { tree: LONG },
  kv: { 'data-cp': SEEDS, 'data-ap': SEEDS },
  mq: { mq: LONG },
  sim: { register: SEEDS },
  transaction: { saga: LONG, tcc: LONG, barrier: LONG, sqlite: LONG, outbox: LONG },
  workflow: { workflow: LONG },
}
/** Arguments of `npm run explore` for each protocol, by area. */
const EXPLORATIONS = {
  'atomic-commit': { '2pc': [], '3pc': ['--bounds', 'waits=1'] },
  consensus: {
    raft: ['--bounds', 'waits=2'],
    zab: [],
    'multi-paxos': ['--bounds', 'waits=2'],
    paxos: [],
  },
}

/** The directory that groups a module with others. The rest of `server` is an area of its own. */
const GROUP =
  /^(?:platform|protocols|tools)\/|^server\/(?=(?:admin|broker|cluster|coordination|data-sets|storage)\/)/
/** A server and its protocol are tested together with their client. */
const AREA_OF_CLIENT = { amqp: 'mq', broker: 'mq', zookeeper: 'coordination', 'data-sets': 'kv' }

export const KINDS = ['tests', 'engines', 'simulations', 'mutants']

/** All parts, ordered by area. */
export async function listParts() {
  const files = ['unit', 'integration', 'deep'].flatMap(testFiles).sort()
  const mutants = await loadMutants()
  const areas = new Set([
    ...[...files, ...mutants.map(({ file }) => file)].map(areaOf),
    ...Object.keys({ ...SIMULATIONS, ...EXPLORATIONS }),
  ])
  return [...areas].sort().flatMap((area) =>
    partsOf(
      area,
      files.filter((file) => areaOf(file) === area),
      mutants.filter(({ file }) => areaOf(file) === area).map(({ id }) => id),
    ),
  )
}

function partsOf(area, files, mutantIds) {
  const part = (kind, name, items, run) => ({ area, kind, name, items, run })
  return [
    part('tests', 'tests', files, runTestFiles),
    part('engines', 'engines', files.filter(usesEngineWithSecondBuild), (batch, seed) =>
      runTestFiles(batch, seed, { FENBU_ENGINES: 'conda' }),
    ),
    ...Object.entries(SIMULATIONS[area] ?? {}).map(([protocol, size]) =>
      part('simulations', `simulate ${protocol}`, [protocol], (_, seed) =>
        runScript('sim', protocol, [...size, '--seed', String(seed), '--covered']),
      ),
    ),
    ...Object.entries(EXPLORATIONS[area] ?? {}).map(([protocol, bounds]) =>
      part('simulations', `explore ${protocol}`, [protocol], () =>
        runScript('explore', protocol, [...bounds, '--states', '100000']),
      ),
    ),
    part('mutants', 'mutants', mutantIds, runMutants),
  ].filter(({ items }) => items.length > 0)
}

/** The module of a path below `src` or `test`; for any other path, its top-level directory. */
function areaOf(path) {
  const [name] = path
    .replace(/^(src|test)\//, '')
    .replace(GROUP, '')
    .split(/[/.]/)
  return AREA_OF_CLIENT[name] ?? name
}

/** Bundles the list first, because Node 20 cannot import TypeScript. */
async function loadMutants() {
  const bundle = await rolldown({ input: 'test/mutants/index.ts', platform: 'node' })
  const { output } = await bundle.generate()
  await bundle.close()
  return (await import(`data:text/javascript;base64,${Buffer.from(output[0].code).toString('base64')}`))
    .MUTANTS
}

/** True for a file that starts MariaDB, RabbitMQ or Redis and leaves the choice of the build to `FENBU_ENGINES`. */
function usesEngineWithSecondBuild(file) {
  const source = readFileSync(file, 'utf8')
  return /\b(startReal|shared)(MariaDb|RabbitMq|Redis)\b/.test(source) && !source.includes("'conda'")
}
