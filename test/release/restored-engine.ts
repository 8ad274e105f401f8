import { expect, onTestFinished } from 'vitest'
import { openRuleStore } from '../../src/governance/rules/url-rules.ts'
import { startRealRedis } from '../interop/real-redis.ts'
import { sharedConsul, sharedEtcd } from '../interop/shared-engines.ts'
import { openDatabase } from '../sql/clients/databases.ts'
import { restore } from './engine-dump.js'
import { recorded, releasesWith } from './fixture-directory.ts'
import { loginLimiter, RULE_DOCUMENTS } from './stored-state.js'

const KEY_STORES = {
  etcd: sharedEtcd,
  consul: sharedConsul,
  // Ids refuse a Redis that does not persist each write.
  redis: () => startRealRedis(['--appendonly', 'yes', '--appendfsync', 'always']),
}

/** The cases of a fixture that has a dump for each of several engines: the release, the engine, and what was written there. */
export function dumpsOf(name) {
  return releasesWith(name).flatMap((release) =>
    Object.entries(recorded(release, name)).map(([engine, written]) => [release, engine, written]),
  )
}

/** The URL of an engine that holds the dump until the end of the test. */
export async function engineWith(engine, dump) {
  const { url, stop } = await (KEY_STORES[engine] ?? openDatabase)(engine)
  if (stop) onTestFinished(stop)
  await restore(url, dump)
  return url
}

/** The engine has the `RULE_DOCUMENTS` as versions 1 and 2. */
export async function expectRules(url) {
  await using store = await openRuleStore(url, { root: 'released' })
  expect(await store.versions()).toEqual([1, 2])
  const records = [await store.read(1), await store.get()]
  expect(records.map(({ book }) => book.document)).toEqual(RULE_DOCUMENTS)
}

/** The application's store has the window of `loginLimiter`. */
export async function expectLastPermit(app) {
  const logins = loginLimiter(app)
  expect(await logins.take('用户-7')).toMatchObject({ allowed: true, remaining: 0 })
  expect(await logins.take('用户-7')).toMatchObject({ allowed: false })
}
