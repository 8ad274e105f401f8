import { expect, test } from 'vitest'
import {
  challengeResponse,
  checkCredentials,
  checkPeer,
  type Transcript,
} from '../../../src/server/cluster/peers/connection/credentials.ts'

const secret = 'a secret of enough letters'
const transcript: Transcript = {
  dialler: ['a'],
  diallerNonce: Uint8Array.of(1),
  accepter: ['b'],
  accepterNonce: Uint8Array.of(2),
}
const nearby = { remoteHost: '127.0.0.1', peerCertificate: undefined }
const NOTHING = new Uint8Array(0)

test('the challenge response of one side is not valid for the other', () => {
  const [dialler, accepter] = (['dialler', 'accepter'] as const).map((side) =>
    challengeResponse({ secret }, side, transcript),
  )
  expect(dialler).not.toEqual(accepter)
  expect(() => checkPeer({ secret }, nearby, accepter!, dialler!)).toThrow(
    expect.objectContaining({ code: 'CLUSTER_UNAUTHENTICATED' }),
  )
  expect(() => checkPeer({ secret }, nearby, dialler!, dialler!)).not.toThrow()
})

test('a challenge response is valid for only one connection between two nodes', () => {
  const proof = challengeResponse({ secret }, 'dialler', transcript)
  for (const change of [{ dialler: ['c'] }, { accepter: ['c'] }, { diallerNonce: Uint8Array.of(3) }])
    expect(challengeResponse({ secret }, 'dialler', { ...transcript, ...change })).not.toEqual(proof)
})

test('without a secret, only nodes on the same machine are accepted', () => {
  expect(() => checkPeer({}, nearby, NOTHING, NOTHING)).not.toThrow()
  expect(() => checkPeer({}, { ...nearby, remoteHost: '10.0.0.7' }, NOTHING, NOTHING)).toThrow(
    expect.objectContaining({
      code: 'CLUSTER_UNAUTHENTICATED',
      message: expect.stringContaining('10.0.0.7'),
    }),
  )
})

test('a short secret is refused, and not shown', () => {
  expect(() => checkCredentials({ secret: 'hunter2' })).toThrow(
    expect.objectContaining({ code: 'OPTION_INVALID', message: expect.not.stringContaining('hunter2') }),
  )
})
