// The conditions, and what each one asserts while it lasts. Before and after it, every call has to succeed on the same
// clients, and every acknowledged effect has to be there (`suite.ts`).
import { expect } from 'vitest'
import { LARGE_BYTES, READS } from './modules.ts'
import type { Workload } from './workload.ts'

/** A large reply takes longer than the default timeout of a request, and in base64 longer than the idle timeout of a watch. */
const SLOW_BYTES_PER_SECOND = LARGE_BYTES / 8.5
/** Most calls need no more round trips than this. */
const REPLIES_PER_CALL = 3

/** Options of the clients, unless a condition has its own. No test depends on a lease that is shorter. */
export const OPTIONS = { timeoutMs: 3_000, ttlMs: 30_000, verifyMs: 5_000 }

/** `run` gets the workload, and the setup that the engine's table has returned for the condition. */
export const CONDITIONS = {
  'silent connection': {
    async run(workload: Workload, { relay }) {
      const calls = await workload.prepare()
      relay.silence()
      await workload.attempt(calls)
      await workload.expectProblems()
      relay.acceptConnections()
      await workload.succeed(calls)
    },
  },

  'lost reply': {
    async run(workload: Workload, { relay }) {
      for (let nth = 1; nth <= REPLIES_PER_CALL; nth++) {
        const calls = await workload.prepare()
        // The calls of one module share a connection, and so take turns.
        for (const position of new Set(calls.map((call) => call.position))) {
          const round = calls.filter((call) => call.position === position)
          relay.loseReply(nth)
          await workload.attempt(round)
          relay.loseReply(Number.POSITIVE_INFINITY)
          await workload.succeed(round)
        }
      }
      expect(relay.lostReplies()).toBeGreaterThan(0)
    },
  },

  // No lease ends during the test, so a release that works cannot be an expiry.
  'full store': {
    options: { ttlMs: 300_000 },
    run: (workload: Workload, setup, scenario) =>
      refusal(workload, setup, scenario, (name) => scenario.refused.includes(name)),
  },

  'read-only store': {
    run: (workload: Workload, setup, scenario) =>
      refusal(workload, setup, scenario, (name) => !READS.includes(name) || scenario.refused?.includes(name)),
  },

  'planned failover': {
    async run(workload: Workload, { replicate, failOver, losesWrites = false }) {
      const calls = await workload.prepare()
      await replicate?.()
      await Promise.all([failOver(), workload.attempt(calls, { mayBeLost: losesWrites })])
      await workload.succeed(calls)
    },
  },

  // The standby is synchronous: it has received every commit, but does not show the last ones before its promotion.
  'lagging standby': {
    async run(workload: Workload, { lag, failOver, promote }) {
      const [earlier, calls] = [await workload.prepare(), await workload.prepare()]
      await lag()
      await workload.succeed(earlier)
      await failOver()
      await workload.attempt(calls)
      await promote()
      await workload.succeed(calls)
    },
  },

  restart: {
    async run(workload: Workload, { kill, start }) {
      const calls = await workload.prepare()
      await kill()
      await workload.attempt(calls)
      await workload.expectProblems()
      await start()
      await workload.succeed(calls)
    },
  },

  'slow link': {
    options: { timeoutMs: 60_000 },
    async run(workload: Workload, { relay }) {
      relay.throttle(SLOW_BYTES_PER_SECOND)
      await workload.transferLarge()
      relay.throttle(Number.POSITIVE_INFINITY)
    },
  },

  compaction: {
    // The watches have to notice what they have missed. No periodic read helps them.
    options: { verifyMs: 600_000 },
    async run(workload: Workload, { relay, compact }) {
      const changes = await workload.prepare('observer')
      relay?.refuseConnections()
      await workload.succeed(changes)
      await compact()
      relay?.acceptConnections()
      await workload.verify()
    },
  },

  // These two last from the start, so the calls before and after are the whole test.
  'documented rights': { async run() {} },
  'private authority': { async run() {} },
}

export type ConditionName = keyof typeof CONDITIONS

/** The refused calls fail with the engine's reason, the modules in `reports` say so in their status, and the rest works. */
async function refusal(workload: Workload, { begin, end }, { reason, reports = [] }, isRefused) {
  const calls = await workload.prepare()
  await begin()
  await Promise.all([
    workload.expectRefused(
      calls.filter(({ name }) => isRefused(name)),
      reason,
    ),
    workload.succeed(calls.filter(({ name }) => !isRefused(name))),
  ])
  await workload.expectProblems(reports)
  await end()
  await workload.succeed(calls)
}
