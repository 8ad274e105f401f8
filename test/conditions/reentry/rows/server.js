import { startEmbedded, startServer } from 'fenbu/server'
import { openDiskLog } from 'fenbu/storage'
import { FaultProxy, startServer as startTestServer } from 'fenbu/testing'
import { rows as callbacks } from '../../callbacks/rows/server.js'
import { closing, given, uniqueName } from '../../cell.js'
import { fromCallbacks, localHandle } from '../borrowed.js'

export const rows = {
  ...fromCallbacks(callbacks),
  'a server': localHandle(['server FenbuServer.close'], () =>
    startServer({ data: uniqueName(), port: 0, only: ['coordination'] }),
  ),
  'an embedded server': localHandle(['server EmbeddedServer.close'], () =>
    startEmbedded({ data: uniqueName(), port: 0 }),
  ),
  'a log on disk': localHandle([], () => openDiskLog(uniqueName())),
  'its write-ahead log': localHandle(
    ['server WriteAheadLog.close'],
    async () => closing(await openDiskLog(uniqueName())).log,
  ),
  'a fault proxy': localHandle(['testing FaultProxy.close'], () =>
    FaultProxy.open({ host: '127.0.0.1', port: Number(new URL(given.sharedServer.url).port) }),
  ),
  'a test server': localHandle(['testing TestServer.close'], startTestServer),
}
