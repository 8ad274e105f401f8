// `npm run soak -- --help`: runs fault-injection tests on real servers, for longer than the test suite allows.
import { spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { parseArgs } from 'node:util'

/** `share` is the fraction of the minutes that each test gets. */
const SOAKS = {
  cluster: {
    about: 'clusters of three and five lose no data under kills, pauses, partitions and full disks',
    files: ['test/server/cluster/cluster.crash.test.ts', 'test/server/cluster/cluster.deep.test.ts'],
    minutes: 30,
    share: 1 / 2,
  },
  steady: {
    about: 'the leader stays stable under full load and repeated 200 ms stalls',
    files: ['test/server/cluster/stalls.deep.test.ts'],
    minutes: 10,
    share: 1,
  },
  broker: {
    about: 'a broker killed 300 times under load loses no confirmed message',
    files: ['test/server/broker/server.crash.test.ts'],
    effort: 50,
  },
  ids: {
    about: '100 million ids stay unique under clock jumps, pauses and kills',
    files: ['test/id/ids.sim.test.ts'],
    effort: 25,
  },
}

const HELP = `npm run soak -- NAME [--minutes N]

${Object.entries(SOAKS)
  .map(
    ([name, { about, minutes }]) => `  ${name.padEnd(10)} ${about}${minutes ? ` (${minutes} minutes)` : ''}`,
  )
  .join('\n')}

Run it as root, so that each server can have its own network and disk. FENBU_SEED repeats the faults of a failed run.`

const { name, minutes } = readArguments()
const { files, share, effort } = SOAKS[name]
const { status } = spawnSync(process.execPath, ['node_modules/vitest/vitest.mjs', 'run', ...files], {
  stdio: 'inherit',
  env: {
    ...process.env,
    FENBU_FIRST_SEED: String(randomInt(2 ** 30)),
    FENBU_SEEDS: String(effort ?? 1),
    ...(share && { FENBU_MINUTES: String(minutes * share) }),
  },
})
process.exit(status ?? 1)

/** Parses the arguments. Exits on --help and on invalid ones. */
function readArguments() {
  try {
    const options = { minutes: { type: 'string' }, help: { type: 'boolean', short: 'h' } }
    const { values, positionals } = parseArgs({ options, allowPositionals: true })
    const [name] = positionals
    if (!values.help && Object.hasOwn(SOAKS, name ?? '')) {
      const minutes = Number(values.minutes ?? SOAKS[name].minutes)
      if (values.minutes === undefined || minutes > 0) return { name, minutes }
    }
    console.log(HELP)
    process.exit(values.help ? 0 : 2)
  } catch (error) {
    console.error(`${error.message}\n\n${HELP}`)
    process.exit(2)
  }
}
