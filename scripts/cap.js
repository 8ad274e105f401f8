// `npm run cap`: simulates a partition of five servers for each mode of the data sets, and shows what their clients get.
import { readFileSync, writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { CAP_MODES, CAP_TIMES, runCap } from '../build/sim/models/index.js'
import { svgPlot, textPlot } from './cap/plots.js'
import { markdownTable, textTable } from './cap/tables.js'

const HELP = `npm run cap -- [--json] [--seed N] [--svg FILE] [--write]

Splits five simulated servers three against two, with writes and reads on both sides, and heals them.
The servers run the shipped consensus, state machines and anti-entropy on virtual time.

--json      prints the results as JSON (use npm run --silent)
--seed N    seed of the latencies and election timeouts; default 1
--svg FILE  also writes the plot to a file
--write     updates the table and the plot of docs/concepts/cap.md`

const PAGES = { 'docs/concepts/cap.md': 'en', 'docs/zh-CN/concepts/cap.md': 'zh' }

const { json, seed, svg, write } = readArguments()
const results = CAP_MODES.map((mode) => runCap(mode, Number(seed)))
if (json) console.log(JSON.stringify({ seed: Number(seed), times: CAP_TIMES, modes: results }, undefined, 2))
else {
  const { splitMs, healMs } = CAP_TIMES
  console.log(
    `Five servers, split 3 against 2 from second ${splitMs / 1000} to ${healMs / 1000} (simulated, seed ${seed}).`,
  )
  console.log('Each server has a client that adds a visitor and reads the count, ten times a second.\n')
  console.log(`${textTable(results)}\n`)
  console.log(
    'The AP map loses nothing because its writes have disjoint keys. Of two concurrent writes to one key, it keeps one.\n',
  )
  console.log(textPlot(results, CAP_TIMES))
}
if (svg) writeFileSync(svg, svgPlot(results, CAP_TIMES))
if (write) {
  writeFileSync('docs/images/cap.svg', svgPlot(results, CAP_TIMES))
  for (const [page, language] of Object.entries(PAGES)) {
    const table = `<!-- cap -->\n${markdownTable(results, language)}\n<!-- end -->`
    writeFileSync(page, readFileSync(page, 'utf8').replace(/<!-- cap -->.*?<!-- end -->/s, table))
  }
}

function readArguments() {
  try {
    const { values } = parseArgs({
      options: {
        json: { type: 'boolean' },
        seed: { type: 'string', default: '1' },
        svg: { type: 'string' },
        write: { type: 'boolean' },
        help: { type: 'boolean', short: 'h' },
      },
    })
    if (values.help) {
      console.log(HELP)
      process.exit(0)
    }
    if (!/^\d{1,9}$/.test(values.seed))
      throw new Error(`--seed must be a whole number of up to 9 digits, not ${values.seed}`)
    return values
  } catch (error) {
    console.error(`${error.message}\n\n${HELP}`)
    process.exit(2)
  }
}
