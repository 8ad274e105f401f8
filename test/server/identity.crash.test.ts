import { expect, it } from 'vitest'
import { seededRandom, VirtualDisk, VirtualTime } from '../../sim/simulator/index.ts'
import { type Files, isFenbuError } from '../../src/platform/base/index.ts'
import { openIdentity, type ServerIdentity } from '../../src/server/directory/identity.ts'

const SEEDS = 300
/** Durably, over what a power cut left of an earlier attempt. */
async function makeLog(files: Files): Promise<void> {
  await files.makeFolder('log')
  for (const name of await files.list('log')) await files.remove(`log/${name}`)
  await (await files.open('log/segment', 'create')).close()
  await files.syncFolder('log')
}

const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

it('has the identity that it was given, or none and is empty, after a power cut at any moment', async () => {
  let kept = 0
  let lost = 0
  for (let seed = 0; seed < SEEDS; seed++) {
    const time = new VirtualTime()
    const disk = new VirtualDisk(time, seededRandom(seed))
    const open = async (files: Files): Promise<ServerIdentity> => {
      const opened = await openIdentity(files, `seed ${seed}`)
      if (opened.isNew) await makeLog(files)
      expect(await files.list('log'), `seed ${seed}: no identity without a log`).toEqual(['segment'])
      await opened.confirm()
      return opened.identity
    }

    let given: ServerIdentity | undefined
    open(disk.mount().files).then(
      (identity) => {
        given = identity
      },
      // The power cut ends it.
      () => undefined,
    )
    await time.run(settle, 1 + (seed % 30), () => given !== undefined)
    const before = given
    disk.powerCut()

    let after: ServerIdentity | undefined
    let failure: unknown
    open(disk.mount().files).then(
      (identity) => {
        after = identity
      },
      (error: unknown) => {
        failure = error
      },
    )
    await time.run(settle, 10_000, () => after !== undefined || failure !== undefined)
    expect(failure, `seed ${seed}: ${isFenbuError(failure) ? failure.code : ''}`).toBeUndefined()
    if (before) expect(after, `seed ${seed}`).toEqual(before)
    if (before) kept++
    else lost++
  }
  // Both cases were met often enough to mean something.
  expect(Math.min(kept, lost)).toBeGreaterThan(SEEDS / 10)
})
