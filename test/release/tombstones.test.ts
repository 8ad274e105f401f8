import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/session/index.ts'
import { unpack } from './fixture-directory.ts'
import { releasesSince } from './released-build.js'

it.each(releasesSince('ee3025e4'))(
  'the tombstones of %s refuse the id of a session, and let a library store its record again',
  async (release) => {
    const { directory } = await unpack(release, 'tombstones', onTestFinished)
    await using sessions = await connect(`sqlite:${directory}/sessions.db`, { namespace: 'default' })
    for (const id of ['session', 'marker']) await sessions.store().set(id, { isLoggedOut: true })
    expect(await sessions.store().get('session')).toBeNull()
    expect(await sessions.store().get('marker')).toMatchObject({ isLoggedOut: true })
  },
)
