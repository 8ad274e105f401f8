// `npm test` and `npm run test:integration`: runs the test files of one level.
import { availableParallelism } from 'node:os'
import { compileSource } from '../test/compiled-source.js'
import { runTests, selectFiles, testFiles } from './test-levels.js'

const [level, ...args] = process.argv.slice(2)
if (args.includes('--help') || args.includes('-h')) {
  console.log(`npm test -- [AREA...] [Vitest options]
npm run test:integration -- [AREA...] [Vitest options]

AREA is a module, such as lock or mq. Any other word selects the test files whose path contains it.
--reporter=verbose lists every test. CONTRIBUTING.md describes the test levels.`)
  process.exit(0)
}
const firstOption = args.findIndex((arg) => arg.startsWith('-'))
const [names, options] = firstOption < 0 ? [args, []] : [args.slice(0, firstOption), args.slice(firstOption)]
const files = selectOrExit()

// Integration tests spend much of their time waiting for leases, elections and engines, so two more files than cores run at once.
if (level === 'integration') process.env.VITEST_MAX_WORKERS ??= String(availableParallelism() + 2)
await compileSource()
process.env.FENBU_COMPILED = '1'
const passed = runTests(level, files, { options, isBrief: level === 'unit' })
if (level === 'unit')
  console.log('Tests that need an engine or take long: npm run test:integration, npm run test:deep')
process.exit(passed ? 0 : 1)

function selectOrExit() {
  try {
    return selectFiles(testFiles(level), names)
  } catch (error) {
    console.error(`${error.message}\nTo run a file of any level: npx vitest run FILE`)
    process.exit(2)
  }
}
