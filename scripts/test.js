// `npm test` and `npm run test:integration`: runs the test files of one level.
import { availableParallelism } from 'node:os'
import { runTests, testFiles } from './test-levels.js'

const [level, ...args] = process.argv.slice(2)
if (args.includes('--help') || args.includes('-h')) {
  console.log(`npm test -- [PATH...] [Vitest options]
npm run test:integration -- [PATH...] [Vitest options]

PATH selects the test files whose path contains it. CONTRIBUTING.md describes the test levels.`)
  process.exit(0)
}
const firstOption = args.findIndex((arg) => arg.startsWith('-'))
const [paths, options] = firstOption < 0 ? [args, []] : [args.slice(0, firstOption), args.slice(firstOption)]
const files = testFiles(level).filter(
  (file) => paths.length === 0 || paths.some((path) => file.includes(path)),
)
if (files.length === 0) {
  console.error(
    `No ${level} test matches ${paths.join(', ')}. To run a file of any level: npx vitest run FILE`,
  )
  process.exit(2)
}
// Integration tests spend much of their time waiting for leases, elections and engines, so one more file than cores runs at once.
if (level === 'integration') process.env.VITEST_MAX_WORKERS ??= String(availableParallelism() + 1)
const passed = runTests(level, files, { options })
if (level === 'unit')
  console.log('Tests that need an engine or take long: npm run test:integration, npm run test:deep')
process.exit(passed ? 0 : 1)
