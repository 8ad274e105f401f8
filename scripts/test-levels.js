// Assigns each test file to a level by its suffix and to an area by its path, and runs a list of files.
// CONTRIBUTING.md describes the levels.
import { spawnSync } from 'node:child_process'
import { globSync } from './glob.js'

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

/** The test files of a level: `unit`, `integration` or `deep`. */
export function testFiles(level) {
  return globSync('test', (path) => path.endsWith('.test.ts') && levelOf(path) === level)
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

function levelOf(path) {
  if (path.endsWith('.deep.test.ts')) return 'deep'
  return /\.(interop|crash|long)\.test\.ts$/.test(path) ? 'integration' : 'unit'
}
