import { once } from 'node:events'
import { createServer, request, type Server } from 'node:http'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connectDataSets } from '../../../src/kv/index.ts'
import { openEtcd } from '../../../src/platform/engines/etcd/index.ts'
import { examine } from '../../../src/tools/cli/diagnosis/diagnosis.ts'
import { enableEtcdAuth, type RealEtcd, startRealEtcd } from '../../interop/real-etcd.ts'

const PATIENT = { timeoutMs: 60_000 }

// etcd 3.4 gives its status to every user, so a proxy refuses it as later versions do.
describe('an etcd that gives its status only to root', () => {
  let etcd: RealEtcd
  let proxy: Server
  let direct: string
  let url: string
  beforeAll(async () => {
    etcd = await startRealEtcd()
    direct = await enableEtcdAuth(etcd.url)
    const { port } = new URL(etcd.url)
    proxy = createServer((incoming, response) => {
      const { url: path, method, headers } = incoming
      if (path === '/v3/maintenance/status')
        return response
          .writeHead(403)
          .end(JSON.stringify({ code: 7, message: 'etcdserver: permission denied' }))
      const forward = (answer) => answer.pipe(response.writeHead(answer.statusCode))
      const upstream = request({ host: '127.0.0.1', port, path, method, headers }, forward)
      incoming.pipe(upstream.on('error', () => response.destroy()))
    })
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    url = direct.replace(`:${port}`, `:${proxy.address().port}`)
  })
  afterAll(async () => {
    proxy.close().closeAllConnections()
    await etcd.stop()
  })

  it('is ready for an ordinary user, and not for a wrong password', async () => {
    await using data = connectDataSets(url, PATIENT)
    await data.ready()
    await using wrong = connectDataSets(url.replace('secret', 'wrong'), PATIENT)
    await expect(wrong.ready()).rejects.toMatchObject({ code: 'KV_AUTH_FAILED' })
  })

  it('shows its version and its alarm to doctor', async () => {
    expect((await examine(url, PATIENT)).version).toMatch(/^etcd 3\.\d+\.\d+$/)
    await using root = openEtcd(direct.replace('shop', 'root'))
    await root.call('maintenance/alarm', { action: 'ACTIVATE', alarm: 'NOSPACE', memberID: '1' }, PATIENT)
    expect(await examine(url, PATIENT)).toMatchObject({
      version: expect.stringMatching(/^etcd/),
      findings: [{ severity: 'unfit', todo: expect.stringContaining('alarm') }],
    })
  })
})
