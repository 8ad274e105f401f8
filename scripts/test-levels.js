// Assigns each test file to a level by its suffix and its recorded time, and to an area by its path, and runs a list of files.
// CONTRIBUTING.md describes the levels.
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { globSync } from './glob.js'

/** The longest time in `test/durations.json` at which a file is quick. */
const QUICK_SECONDS_MAX = 0.5

/** The end-to-end file of each module and of the shop, below `test`. It counts as quick, whatever its time and its suffix. */
export const END_TO_END = {
  app: 'app/messages.test.ts',
  cli: 'tools/cli/zk.test.ts',
  coordination: 'coordination/behaviour.test.ts',
  dal: 'dal/plain-layout.test.ts',
  dubbo: 'dubbo/governed.test.ts',
  governance: 'rpc/governance.long.test.ts',
  id: 'app/locks-and-ids.test.ts',
  inbox: 'inbox/handler-errors.test.ts',
  kv: 'kv/example.test.ts',
  lock: 'app/locks-and-ids.test.ts',
  mq: 'mq/client-ways-in.test.ts',
  nestjs: 'nestjs/module.test.ts',
  outbox: 'outbox/event-context.test.ts',
  platform: 'platform/host/connection.test.ts',
  protocols: 'protocols/consensus/fail-over.sim.test.ts',
  registry: 'registry/merged.test.ts',
  rpc: 'rpc/provide.test.ts',
  server: 'server/broker/behaviour.test.ts',
  session: 'session/sqlite.test.ts',
  shop: 'shop/monolith.test.ts',
  'spring-cloud': 'spring-cloud/spring-cloud.test.ts',
  sql: 'sql/clients/clients.test.ts',
  testing: 'testing/publisher-faults.test.ts',
  tools: 'tools/cli/url.test.ts',
  transaction: 'transaction/transactions.test.ts',
  workflow: 'workflow/steps.test.ts',
}

const RECORDED_SECONDS = JSON.parse(readFileSync(new URL('../test/durations.json', import.meta.url), 'utf8'))

/** The directory that groups a module with others. The rest of `server` is an area of its own. */
const GROUP =
  /^(?:platform|protocols|tools)\/|^server\/(?=(?:admin|broker|cluster|coordination|data-sets|storage)\/)/
/** A server and its protocol are tested together with their client. */
const AREA_OF_CLIENT = { amqp: 'mq', broker: 'mq', zookeeper: 'coordination', 'data-sets': 'kv' }

/** Prints only the progress, the failures and the totals. */
const BRIEF = ['--reporter=minimal', '--reporter=./scripts/test-progress.js']

/** The module of a path below `src` or `test`; for any other path, its top-level directory. */
export function areaOf(path) {
  const [name] = path
    .replace(/^(src|test)\//, '')
    .replace(GROUP, '')
    .split(/[/.]/)
  return AREA_OF_CLIENT[name] ?? name
}

/** The level of a test file: `quick`, `slower`, `integration` or `deep`. A file without a recorded time can be quick. */
export function levelOf(path) {
  if (Object.values(END_TO_END).some((file) => path === `test/${file}`)) return 'quick'
  if (path.endsWith('.deep.test.ts')) return 'deep'
  if (/\.(interop|crash|long)\.test\.ts$/.test(path)) return 'integration'
  return (RECORDED_SECONDS[path] ?? 0) <= QUICK_SECONDS_MAX ? 'quick' : 'slower'
}

/** The files that a command runs with these names as its arguments: `unit` is `npm test`, and `integration` the other script. */
export function filesOfCommand(command, names) {
  const unitLevels = names.length === 0 ? ['quick'] : ['quick', 'slower']
  const levels = command === 'unit' ? unitLevels : ['slower', 'integration']
  const files = globSync('test', (path) => path.endsWith('.test.ts') && levels.includes(levelOf(path)))
  return selectFiles(files, names)
}

/** The files of the named areas, or all without a name. A name that is no area selects the paths that contain it. */
export function selectFiles(files, names) {
  if (names.length === 0) return files
  const areas = [...new Set(files.map(areaOf))].sort()

  const selected = names.flatMap((name) => {
    const matching = files.filter((file) =>
      areas.includes(name) ? areaOf(file) === name : `./${file}`.includes(name),
    )
    if (matching.length === 0)
      throw new Error(`No test of this level matches "${name}". The areas are: ${areas.join(', ')}.`)
    return matching
  })
  return [...new Set(selected)]
}

/** Runs Vitest, writes the summary `.fenbu/tests/<name>.json`, and returns true if no test failed. */
export function runTests(name, files, { options = [], isBrief = false } = {}) {
  const args = [...vitestArguments(files, `.fenbu/tests/${name}.json`, isBrief), ...options]
  return spawnSync(process.execPath, args, { stdio: 'inherit' }).status === 0
}

/** Arguments of Node that run the files in Vitest and write the summary of `scripts/test-reporter.js`. */
export function vitestArguments(files, summaryPath, isBrief = false) {
  const reporters = [
    ...(isBrief ? BRIEF : ['--reporter=default']),
    '--reporter=./scripts/test-reporter.js',
    `--outputFile.summary=${summaryPath}`,
  ]
  return ['node_modules/vitest/vitest.mjs', 'run', ...files, ...reporters]
}
