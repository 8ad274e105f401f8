// `npm test`: what needs no engine and takes no minutes. `npm run test:all`: everything; with `-- --rest` only what
// `npm test` leaves out, which after that is everything together.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { globSync } from './glob.js'

/** Tests that do more the more effort there is import it, themselves or through others. */
const EFFORT = 'test/effort.ts'
/** Kinds of tests that need an engine, or that take their time. */
const LEFT_OUT = ['interop', 'crash', 'long', 'deep']

const [mode = 'fast', ...rest] = process.argv.slice(2)
const isRest = rest.includes('--rest')
// With FENBU_SEEDS `npm test` has drawn as many as would be drawn now.
const again = isRest && process.env.FENBU_SEEDS === undefined ? testsOfMoreEffort() : []
const filters = isRest ? [...LEFT_OUT.flatMap(filesOf), ...again] : rest
const report = `.fenbu/test-${mode}.json`
mkdirSync('.fenbu', { recursive: true })

const vitest = spawnSync(
  process.execPath,
  [
    'node_modules/vitest/vitest.mjs',
    'run',
    ...filters,
    '--reporter=default',
    '--reporter=json',
    `--outputFile.json=${report}`,
    '--reporter=./scripts/failed-tests.js',
    `--outputFile.failures=.fenbu/failed-${mode}.txt`,
    ...(mode === 'fast' ? LEFT_OUT.map((kind) => `--exclude=**/*.${kind}.test.ts`) : []),
  ],
  // A quarter of the seeds is enough for everyday; `npm run test:all` draws them all.
  {
    stdio: 'inherit',
    env: { ...process.env, FENBU_SEEDS: process.env.FENBU_SEEDS ?? (mode === 'fast' ? '0.25' : '1') },
  },
)

if (mode === 'fast') {
  const engineTests = filesOf('interop')
  console.log(`\nNot run, because they need engines (${engineTests.length} files):`)
  for (const path of engineTests) console.log(`  ${path}`)
  console.log('\nNot run, because they take long:')
  for (const path of [...filesOf('crash'), ...filesOf('long')]) console.log(`  ${path}`)
  console.log(
    'To run them too, on Debian 12: apt-get install -y zookeeper python3-kazoo python3-pika python3-pytest python3-objgraph python3-mock ruby-bunny librabbitmq-client-java openjdk-17-jdk-headless golang-github-rabbitmq-amqp091-go-dev golang-github-samuel-go-zookeeper-dev golang-go strace chromium rabbitmq-server redis-server etcd-server postgresql mariadb-server && npm run test:all',
  )
}
process.exit(vitest.status === 0 && nothingSkipped() ? 0 : 1)

function filesOf(kind) {
  return globSync('test', (path) => path.endsWith(`.${kind}.test.ts`))
}

function testsOfMoreEffort() {
  const known = new Map([[EFFORT, true]])
  const reaches = (path) => {
    if (known.has(path)) return known.get(path)
    known.set(path, false)
    const found = existsSync(path) && importsOf(path).some(reaches)
    known.set(path, found)
    return found
  }
  const others = globSync('test', (path) => path.endsWith('.test.ts'))
  return others.filter((path) => !LEFT_OUT.some((kind) => path.endsWith(`.${kind}.test.ts`)) && reaches(path))
}

/** Modules beside or above a test, not the sources that it tests. */
function importsOf(path) {
  return [...readFileSync(path, 'utf8').matchAll(/ from '(\.[^']+)'/g)]
    .map(([, target]) => join(dirname(path), target))
    .filter((target) => target.startsWith('test/'))
}

/** Where nobody reads along, a skipped test would pass for a green one. */
function nothingSkipped() {
  if (!process.env.CI) return true
  const { numPendingTests, numTodoTests } = JSON.parse(readFileSync(report, 'utf8'))
  const skipped = numPendingTests + numTodoTests
  if (skipped > 0) console.error(`${skipped} tests were skipped; in CI that is a failure`)
  return skipped === 0
}
