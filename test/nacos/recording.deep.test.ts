// With NACOS_URL, FENBU_RECORD=1 rewrites the recording of that server's version.
import { writeFileSync } from 'node:fs'
import { expect, it, onTestFinished } from 'vitest'
import { startDubboPeer, startSpringPeer } from '../../examples/java-interop/peers.js'
import { isRnacos } from '../interop/given-nacos.ts'
import { startRealNacos } from '../interop/real-nacos.ts'
import { listedAt } from './operator.ts'
import { converse, readJavaInstances, recorder, recordingOf } from './recording.ts'

it('reads what Dubbo and Spring Cloud Alibaba have registered', { timeout: 1_800_000 }, async () => {
  const { url, stop } = await startRealNacos()
  onTestFinished(stop)
  const peers = await Promise.all([
    startDubboPeer(url, { mode: 'interface' }),
    startSpringPeer('nacos', url, { 'spring.cloud.nacos.discovery.weight': 2.5 }),
  ])
  for (const peer of peers) onTestFinished(() => peer.kill())
  await expect.poll(() => listedAt(url, 'inventory')).toHaveLength(1)

  // The rest of the conversation depends on Nacos's own limits and compare-and-set.
  if (isRnacos) return await readJavaInstances(url)
  const recording = { namespace: new URL(url).pathname.slice(1), http: {}, grpc: [] }
  const version = await converse(await recorder(url, recording))
  if (process.env.FENBU_RECORD) writeFileSync(recordingOf(version), `${JSON.stringify(recording, null, 2)}\n`)
})
