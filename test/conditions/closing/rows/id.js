import assert from 'node:assert/strict'
import { connect } from 'fenbu/id'
import { LOCK_ENGINES, NAME, onEach, prepareIds } from '../setups.js'

/** Both worker ids stay reserved for longer than a cell runs, unless they are given back. */
const OPTIONS = { layout: { workerBits: 1 }, reserveMs: 120_000 }

async function openSnowflakes(url) {
  await prepareIds()
  const sources = connect(url, { ttlMs: 40_000 })
  const generators = [await sources.snowflakes(NAME, OPTIONS), await sources.snowflakes(NAME, OPTIONS)]
  return { sources, generators }
}

async function verify(url) {
  const { sources, generators } = await openSnowflakes(url)
  for (const ids of generators) assert.ok(await ids.take())
  await sources.close()
}

export const rows = {
  ...onEach(LOCK_ENGINES, 'sources with snowflakes', {
    covers: ['id IdSources.close'],
    conditions: ['idle', 'slow'],
    gate: { mysql: ['idle'] },
    open: async (url) => ({ handle: (await openSnowflakes(url)).sources, verify }),
  }),
  ...onEach(['postgres', 'mysql'], 'each generator in turn', {
    covers: ['id SnowflakeIds.close'],
    conditions: ['idle'],
    async open(url) {
      const { sources, generators } = await openSnowflakes(url)
      const close = async () => {
        for (const each of [...generators, sources]) await each.close()
      }
      return { handle: { close } }
    },
  }),
  ...onEach(LOCK_ENGINES, 'segment and strict ids', {
    covers: ['platform AsyncClosable.close'],
    conditions: ['busy'],
    // A `take` keeps its ten seconds, which overlap the five of the deadline.
    waitsMs: 5_000,
    async open(url) {
      await prepareIds()
      const sources = connect(url)
      const [segment, strict] = [sources.segment(NAME), sources.strict(NAME)]
      const close = () => strict.close().then(() => sources.close())
      return { handle: { close }, use: () => Promise.all([segment.take(), strict.take()]) }
    },
  }),
}
