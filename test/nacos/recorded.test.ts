import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { converse, player, recordingOf } from './recording.ts'

it.each(['2.5.1', '3.0.3'])(
  'the client sends what Nacos %s has accepted, and understands its replies',
  async (version) => {
    const { url, unknown } = await player(JSON.parse(readFileSync(recordingOf(version), 'utf8')))
    expect(await converse(url)).toBe(version)
    expect(unknown).toEqual([])
  },
)
