import { it } from 'vitest'
import { LEASED_ENGINES } from './leased-engines.ts'
import { expectToSurvive, startLoad } from './outage.ts'

// The most severe fault; outage.deep.test.ts has the others.
it.concurrent.for(Object.keys(LEASED_ENGINES))(
  'no call fails and the registrations come back when %s is restarted empty',
  async (name, { onTestFinished }) => {
    const server = await LEASED_ENGINES[name]()
    onTestFinished(() => server.stop())
    await expectToSurvive(server, 'restarted empty', await startLoad(server.url, onTestFinished))
  },
)
