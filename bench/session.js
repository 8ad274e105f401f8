// Requests to an express application whose session store is fenbu's or connect-redis, on the same Redis, in alternating
// rounds; and the memory that a fenbu server needs for a million sessions.
import { fileURLToPath } from 'node:url'
import { buildRelease, LATEST_RELEASE } from '../test/release/released-build.js'
import { Child } from './harness/child.js'
import { table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { startRedis } from './harness/redis.js'
import { median, rounded } from './harness/statistics.js'
import { measureMemory } from './session/memory.js'
import { compareCalls } from './session/release.js'
import { User } from './session/user.js'

export const title = 'Sessions'
export const help =
  '--only PARTS   requests, memory, release (this build against the latest release); default the first two'

const FULL = { rounds: 9, roundMs: 500, warmUpRequests: 200, sessions: 1_000_000 }
const QUICK = { rounds: 1, roundMs: 100, warmUpRequests: 2, sessions: 5_000 }
const USERS = 64
const PARTS = ['requests', 'memory', 'release']
const KINDS = ['read', 'write']

export async function run({ log, quick, only = ['requests', 'memory'] }) {
  const size = quick ? QUICK : FULL
  const unknown = only.find((part) => !PARTS.includes(part))
  if (unknown !== undefined) throw new Error(`no part ${unknown}; there are ${PARTS.join(', ')}`)
  return {
    bench: 'session',
    ...(only.includes('requests') && (await measureRequests('connectRedis', size, log))),
    ...(only.includes('release') && { againstRelease: await compareWithRelease(size, log) }),
    ...(only.includes('memory') && (await measureMemory(size.sessions, log))),
  }
}

/** The ratio of this build's rate to that of the latest release, for each kind of call and request. */
async function compareWithRelease(size, log) {
  const release = await buildRelease(LATEST_RELEASE)
  const calls = await compareCalls(release, size, log)
  const { ratios } = await measureRequests('release', size, log, release)
  return { ...calls, 'express, a read': ratios.read, 'express, a write': ratios.write }
}

async function measureRequests(other, { rounds, roundMs, warmUpRequests }, log, release = '') {
  const versions = await peers(['express', 'express-session', 'connect-redis', 'redis'], log)
  const redis = await startRedis()
  const program = fileURLToPath(new URL('./session/application.js', import.meta.url))
  const sides = ['fenbu', other].map((store) => ({
    store,
    application: new Child(program, [store, `redis://127.0.0.1:${redis.port}`, release]),
    users: [],
    samples: { read: [], write: [] },
  }))
  try {
    const ports = await Promise.all(sides.map(({ application }) => application.answer()))
    for (const [at, { users }] of sides.entries())
      while (users.length < USERS) users.push(await User.logIn(ports[at], users.length))
    log('warming up')
    const warmUp = async (user) => {
      for (let each = 0; each < warmUpRequests; each++) await user[KINDS[each % 2]]()
    }
    await Promise.all(sides.flatMap(({ users }) => users.map(warmUp)))
    for (let round = 1; round <= rounds; round++) {
      log(`round ${round} of ${rounds}`)
      for (const kind of KINDS)
        for (const side of round % 2 ? sides : sides.toReversed())
          side.samples[kind].push(await sample(side, kind, roundMs))
    }
  } finally {
    for (const user of sides.flatMap(({ users }) => users)) user.close()
    await Promise.all(sides.map(({ application }) => application.stop()))
    await redis.stop()
  }
  const byKind = (value) => Object.fromEntries(KINDS.map((kind) => [kind, value(kind)]))
  const medians = (figure) =>
    byKind((kind) =>
      Object.fromEntries(
        sides.map(({ store, samples }) => [
          store,
          rounded(median(samples[kind].map((each) => each[figure]))),
        ]),
      ),
    )
  const [ours, theirs] = sides.map(({ samples }) => samples)
  const ratio = (kind) =>
    median(ours[kind].map(({ perSecond }, at) => perSecond / theirs[kind][at].perSecond))
  return {
    versions,
    perSecond: medians('perSecond'),
    cpuMicros: medians('cpuMicros'),
    ratios: byKind((kind) => rounded(ratio(kind))),
  }
}

/** Requests per second, and the application's CPU time per request. */
async function sample({ application, users }, kind, forMs) {
  const cpuBefore = await application.ask('cpu')
  const startedMs = performance.now()
  let requests = 0
  await Promise.all(
    users.map(async (user) => {
      for (; performance.now() - startedMs < forMs; requests++) await user[kind]()
    }),
  )
  const perSecond = (requests * 1000) / (performance.now() - startedMs)
  return { perSecond, cpuMicros: ((await application.ask('cpu')) - cpuBefore) / requests }
}

export function report({ versions, perSecond, ratios, bytesPerSession, memory, againstRelease }) {
  const parts = []
  if (againstRelease)
    parts.push(
      table(['on Redis', `rate as a share of that of ${LATEST_RELEASE}`], Object.entries(againstRelease)),
    )
  if (ratios) {
    const row = (what, kind) => [what, perSecond[kind].fenbu, perSecond[kind].connectRedis, ratios[kind]]
    parts.push(
      table(
        [
          'requests per second',
          'fenbu',
          `connect-redis ${versions['connect-redis']}`,
          'fenbu ÷ connect-redis',
        ],
        [row('a request that reads its session', 'read'), row('a request that changes one field', 'write')],
      ),
      `Method: express ${versions.express} with express-session ${versions['express-session']} (\`resave: false\`, a cookie ` +
        `with \`maxAge\`), one process for each store, on the same Redis. ${USERS} logged-in users each send one request at a ` +
        'time, and every answer is checked. Both stores have their default options: connect-redis renews the TTL on each ' +
        'read, and fenbu at most once a minute.',
    )
  }
  if (memory)
    parts.push(
      `A standalone fenbu server with ${memory.sessions.toLocaleString('en')} sessions, each of a different user, needs ` +
        `**${bytesPerSession} bytes per session** beyond its ${memory.dataBytes} bytes of JSON. That is the growth of its ` +
        `resident set, after a garbage collection. Its heap and buffers grew by ${memory.liveBytesPerSession} bytes per ` +
        'session beyond the data.',
    )
  return parts.join('\n\n')
}
