// Ends `.ci/run`: prints the slowest test files, every failure, and `N passed, N failed`.
// It also writes the time of each file, in the format of `test/durations.json`. The arguments are the names of the steps that failed.
import { readFileSync, writeFileSync } from 'node:fs'
import { globSync } from './glob.js'

const SLOWEST_FILES = 10
const DURATIONS = '.fenbu/durations.json'

const summaries = globSync('.fenbu/tests', (path) => /^\.fenbu\/tests\/[^/]+\.json$/.test(path)).map((path) =>
  JSON.parse(readFileSync(path, 'utf8')),
)
const durations = summaries.flatMap(({ durationsMs }) => Object.entries(durationsMs))
const seconds = durations.map(([file, ms]) => [file, Math.round(ms / 100) / 10])
seconds.sort(([a], [b]) => (a < b ? -1 : 1))
writeFileSync(DURATIONS, `${JSON.stringify(Object.fromEntries(seconds), undefined, 2)}\n`)

console.log(`== Slowest test files (all are in ${DURATIONS})`)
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
