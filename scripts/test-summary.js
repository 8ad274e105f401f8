// Ends `.ci/run`: prints the slowest test files, every failure, and `N passed, N failed`.
// The arguments are the names of the steps that failed.
import { readFileSync } from 'node:fs'
import { globSync } from './glob.js'

const SLOWEST_FILES = 10

const summaries = globSync('.fenbu/tests', (path) => path.endsWith('.json')).map((path) =>
  JSON.parse(readFileSync(path, 'utf8')),
)
const durations = summaries.flatMap(({ durationsMs }) => Object.entries(durationsMs))
console.log('== Slowest test files')
for (const [file, ms] of durations.sort((a, b) => b[1] - a[1]).slice(0, SLOWEST_FILES))
  console.log(`${(ms / 1000).toFixed(1).padStart(7)} s  ${file}`)

const failures = [
  ...summaries.flatMap((summary) => summary.failures),
  ...process.argv.slice(2).map((step) => `FAILED STEP ${step}`),
]
for (const failure of failures) console.log(failure)
const passed = summaries.reduce((sum, summary) => sum + summary.passed, 0)
console.log(`${passed} passed, ${failures.length} failed`)
process.exit(failures.length === 0 && passed > 0 ? 0 : 1)
