// `npm run soak -- --help`: what real servers are put through by hand, for longer than a test may take.
import { spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { parseArgs } from 'node:util'

/** `share`: of the minutes, for each of the tests. */
const SOAKS = {
  cluster: {
    about: 'three and five servers are killed, frozen, cut off and run out of disk: nothing is lost',
    files: ['test/cluster/cluster.crash.test.ts', 'test/cluster/cluster.deep.test.ts'],
    minutes: 30,
    share: 1 / 2,
  },
  steady: {
    about: 'under full load servers stall for 200 ms all the time: the leader stays',
    files: ['test/cluster/stalls.deep.test.ts'],
    minutes: 10,
    share: 1,
  },
  broker: {
    about: 'a message broker is killed 300 times while it is written to and read: nothing confirmed is lost',
    files: ['test/mq/server.crash.test.ts'],
    effort: 50,
  },
  ids: {
    about:
      'a hundred million ids of processes whose clocks jump, that are frozen and killed: none comes twice',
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

As root, so that servers can have hosts and disks of their own. FENBU_SEED repeats the troubles of a run that failed.`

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

/** Ends the process where they ask for help, or for something that there is not. */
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
