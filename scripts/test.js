// `npm test` and `npm run test:integration`: runs the test files of their levels.
import { availableParallelism } from 'node:os'
import { compileSource } from '../test/compiled-source.js'
import { filesOfCommand, levelOf, runTests } from './test-levels.js'

const [command, ...args] = process.argv.slice(2)
if (args.includes('--help') || args.includes('-h')) {
  console.log(`npm test -- [AREA...] [Vitest options]
npm run test:integration -- [AREA...] [Vitest options]

AREA is a module, such as lock or mq. Any other word selects the test files whose path contains it.
Without an argument, npm test runs only the quick files. With one, it also runs the slower files that need no engine.
--reporter=verbose lists every test. CONTRIBUTING.md describes the test levels.`)
  process.exit(0)
}
const firstOption = args.findIndex((arg) => arg.startsWith('-'))
const [names, options] = firstOption < 0 ? [args, []] : [args.slice(0, firstOption), args.slice(firstOption)]
const files = selectOrExit()

await compileSource()
process.env.FENBU_COMPILED = '1'

// The files that need no engine are CPU-bound, so they have a run of their own, with one process for each core and without the
// V8 flags of vitest.config.ts.
const integration = files.filter((file) => levelOf(file) === 'integration')
const unit = files.filter((file) => !integration.includes(file))
const summary = command === 'unit' ? 'unit' : 'slower'
const unitPassed = unit.length === 0 || runTests(summary, unit, { options, isBrief: true })

// Integration tests spend much of their time waiting for leases, elections and engines, so two more files than cores run at once.
process.env.VITEST_MAX_WORKERS ??= String(availableParallelism() + 2)
const integrationPassed = integration.length === 0 || runTests('integration', integration, { options })

if (command === 'unit')
  console.log('Tests that need an engine or take longer: npm run test:integration, npm run test:deep')
process.exit(unitPassed && integrationPassed ? 0 : 1)

function selectOrExit() {
  try {
    return filesOfCommand(command, names)
  } catch (error) {
    console.error(`${error.message}\nTo run a file of any level: npx vitest run FILE`)
    process.exit(2)
  }
}
