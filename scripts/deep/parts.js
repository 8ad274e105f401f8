// Divides the deep run into parts. A part has an `area`, a `name`, a `kind`, a list of `items` (test files, mutants or one
// protocol), and `run(items, seed)`, which resolves to the items that `passed` and the names of what `failed`.
//
// A result holds while the part's inputs are unchanged: its `roots` with all that they refer to, its `tools`, whose references
// are not followed because they lead to every area, and its `settings`.
import { readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { rolldown } from 'rolldown'
import { globSync } from '../glob.js'
import { areaOf } from '../test-levels.js'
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
  inbox: { barrier: LONG },
  kv: { 'data-cp': SEEDS, 'data-ap': SEEDS },
  mq: { mq: LONG },
  outbox: { outbox: LONG },
  sim: { register: SEEDS },
  transaction: { saga: LONG, tcc: LONG, sqlite: LONG },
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

/** The directories of `sim/models` that an area's simulations and explorations run. */
const MODELS = {
  'atomic-commit': ['atomic-commit', 'shared-log'],
  consensus: ['raft', 'zab', 'multi-paxos', 'paxos'],
  coordination: ['tree'],
  inbox: ['barrier'],
  kv: ['data-sets'],
  mq: ['mq'],
  outbox: ['files'],
  sim: ['register'],
  transaction: ['saga', 'files'],
  workflow: ['workflow'],
}
/** The inputs that an area's tests enumerate, pack or reach by a computed path. */
const FURTHER_ROOTS = {
  architecture: ['.'],
  bench: ['bench', 'src'],
  conditions: ['src'],
  console: ['web/console'],
  docs: ['.'],
  isolation: ['test'],
  lab: ['web/lab', 'sim'],
  nestjs: ['examples/nestjs', 'src'],
  packaging: ['.'],
  pages: ['web', 'examples/shop'],
  production: ['examples/nestjs', 'src'],
  release: ['src'],
  scripts: ['.'],
  shop: ['examples/shop'],
  sim: ['sim'],
  tickets: ['examples/tickets', 'src'],
}
const TEST_TOOLS = [
  'package-lock.json',
  'test/bundle.ts',
  'test/compiled-source.js',
  'test/interop/conda-packages.js',
  'test/interop/package-lock.json',
  'test/setup.ts',
  'test/source-build.js',
  'tsconfig.base.json',
  'vitest.config.ts',
]

export const KINDS = ['tests', 'engines', 'simulations', 'mutants']

/** All parts, ordered by area. */
export async function listParts() {
  const files = ['src', 'test'].flatMap((directory) => globSync(directory, (path) => !path.endsWith('.md')))
  const mutants = await loadMutants()
  const areas = new Set([
    ...[...files.filter(isTestFile), ...mutants.map(({ file }) => file)].map(areaOf),
    ...Object.keys(MODELS),
  ])
  return [...areas].sort().flatMap((area) => {
    const parts = [
      ...testParts(
        area,
        files.filter((file) => areaOf(file) === area),
      ),
      ...simulationParts(area),
      mutantPart(mutants.filter(({ file }) => areaOf(file) === area)),
    ]
    return parts.filter(({ items }) => items.length > 0).map((part) => ({ area, ...part }))
  })
}

function testParts(area, files) {
  const tests = files.filter(isTestFile)
  const inputs = { roots: [...files, ...(FURTHER_ROOTS[area] ?? [])], tools: TEST_TOOLS }
  return [
    { kind: 'tests', name: 'tests', items: tests, run: runTestFiles, ...inputs },
    {
      kind: 'engines',
      name: 'engines',
      items: tests.filter(usesEngineWithSecondBuild),
      run: (batch, seed) => runTestFiles(batch, seed, { FENBU_ENGINES: 'conda' }),
      ...inputs,
    },
  ]
}

function simulationParts(area) {
  const part = (verb, script, protocol, argumentsFor) => ({
    kind: 'simulations',
    name: `${verb} ${protocol}`,
    items: [protocol],
    run: (_, seed) => runScript(script, protocol, argumentsFor(seed)),
    roots: MODELS[area].map((name) => `sim/models/${name}`),
    tools: [`scripts/${script}.js`, 'sim/models/index.ts', 'tsconfig.base.json'],
    settings: argumentsFor(0),
  })
  return [
    ...Object.entries(SIMULATIONS[area] ?? {}).map(([protocol, size]) =>
      part('simulate', 'sim', protocol, (seed) => [...size, '--seed', String(seed), '--covered']),
    ),
    ...Object.entries(EXPLORATIONS[area] ?? {}).map(([protocol, bounds]) =>
      part('explore', 'explore', protocol, () => [...bounds, '--states', '100000']),
    ),
  ]
}

function mutantPart(mutants) {
  const tests = mutants.flatMap((mutant) => mutant.tests)
  // A test lists its scenarios and fixtures instead of naming them.
  const fixtures = [...new Set(tests.map((test) => posix.dirname(test)))].flatMap((directory) =>
    globSync(directory, (path) => !/\.(ts|m?js|md)$/.test(path)),
  )
  return {
    kind: 'mutants',
    name: 'mutants',
    items: mutants.map(({ id }) => id),
    run: runMutants,
    roots: [...mutants.map(({ file }) => file), ...tests, ...fixtures],
    tools: [...TEST_TOOLS, 'scripts/mutants.js'],
    settings: mutants,
  }
}

function isTestFile(path) {
  return path.endsWith('.test.ts')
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
