import { describe, expect, it } from 'vitest'
import {
  type AnyFrame,
  FEATURES,
  FRAMES,
  type FrameName,
  type FrameSpec,
  permittedFrame,
} from '../../src/rpc/core/index.ts'

const TABLE = Object.entries(FRAMES) as [FrameName, FrameSpec][]
const frameNamed = (name: FrameName) => ({ name, flags: 0, callId: 1, fields: {} }) as unknown as AnyFrame

describe.each(['client', 'server'] as const)('of the frames that a %s sends', (sender) => {
  it.each(TABLE)(
    '%s is permitted or refused according to its row in the table',
    (name, { from, state, feature }) => {
      const frame = frameNamed(name)
      if (from !== 'both' && from !== sender)
        expect(() => permittedFrame(frame, sender, FEATURES)).toThrow(
          expect.objectContaining({ code: 'RPC_PROTOCOL_VIOLATION', message: expect.stringContaining(name) }),
        )
      else {
        expect(permittedFrame(frame, sender, FEATURES)).toBe(state === 'live' ? frame : undefined)
        if (feature !== undefined) expect(permittedFrame(frame, sender, 0)).toBe(undefined)
      }
    },
  )
})
