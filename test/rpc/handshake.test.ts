import { describe, expect, it } from 'vitest'
import { agree, FEATURE_BITS, type Hello } from '../../src/rpc/core/index.ts'

const hello = (more: Partial<Hello> = {}): Hello => ({
  versionMin: 1,
  versionMax: 1,
  maxFrameBytes: 1000,
  maxInFlight: 10,
  maxDefinitions: 20,
  codecs: Uint8Array.of(1, 2),
  instanceId: 'me',
  ...more,
  features: (more.features ?? 0) | FEATURE_BITS.buffers,
})

describe('the handshake', () => {
  it('accepts a peer whose range includes the version', () => {
    expect(agree(hello(), hello({ versionMin: 1, versionMax: 3 }), 'client').codec).toBe('messagepack')
  })

  it.each([
    ['an older peer', { versionMin: 0, versionMax: 0 }],
    ['a newer peer', { versionMin: 2, versionMax: 5 }],
    ['a reversed range', { versionMin: 3, versionMax: 0 }],
  ])('refuses %s on both sides, and names the versions of both', (_what, peer) => {
    for (const side of ['client', 'server'] as const)
      expect(() => agree(hello(), hello(peer), side)).toThrow(
        expect.objectContaining({
          code: 'RPC_VERSION_MISMATCH',
          message: expect.stringContaining(`version 1, the peer ${peer.versionMin} to ${peer.versionMax}`),
        }),
      )
  })

  it.each([
    ['client', 'server'],
    ['server', 'client'],
  ])('as a %s, refuses MessagePack but not JSON with a %s that lacks the buffers feature', (side, peer) => {
    expect(() => agree(hello(), { ...hello(), features: 0 }, side)).toThrow(
      expect.objectContaining({
        code: 'RPC_CODEC_MISMATCH',
        message: expect.stringContaining(`the ${peer} does not announce the buffers feature`),
      }),
    )
    const json = hello({ codecs: Uint8Array.of(2) })
    expect(agree(json, { ...json, features: 0 }, side).codec).toBe('json')
  })

  it("takes the client's first codec that the server has", () => {
    const client = hello({ codecs: Uint8Array.of(9, 2, 1) })
    const server = hello({ codecs: Uint8Array.of(1, 2) })
    expect(agree(client, server, 'client').codec).toBe('json')
    expect(agree(server, client, 'server').codec).toBe('json')
  })

  it('refuses a peer with no codec in common', () => {
    const other = hello({ codecs: Uint8Array.of(9) })
    expect(() => agree(hello(), other, 'server')).toThrow(
      expect.objectContaining({ code: 'RPC_CODEC_MISMATCH' }),
    )
    expect(() => agree(hello(), hello({ codecs: new Uint8Array(0) }), 'client')).toThrow('[1, 2]')
  })

  it('keeps only the features of both, and the limits of the peer', () => {
    const agreement = agree(
      hello({ features: 0b110 }),
      hello({ features: 0b011, maxFrameBytes: 700 }),
      'client',
    )
    expect(agreement).toMatchObject({
      features: 0b010 | FEATURE_BITS.buffers,
      peerMaxFrameBytes: 700,
      peerMaxInFlight: 10,
      peerMaxDefinitions: 20,
    })
  })

  it('has no compression without the frames of streams', () => {
    const { streams, compression, buffers } = FEATURE_BITS
    const own = hello({ features: streams | compression })
    expect(agree(own, hello({ features: compression }), 'client').features).toBe(buffers)
    expect(agree(own, own, 'client').features).toBe(streams | compression | buffers)
  })
})
