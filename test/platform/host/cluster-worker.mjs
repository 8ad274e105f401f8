// Two workers of node:cluster open each kind of listener. The primary prints their ports as JSON.
import cluster from 'node:cluster'
import { once } from 'node:events'

if (cluster.isPrimary) {
  const workers = [cluster.fork(), cluster.fork()]
  const ports = await Promise.all(workers.map(async (worker) => (await once(worker, 'message'))[0]))
  console.log(JSON.stringify(ports))
  for (const worker of workers) worker.send('close')
} else {
  const { createRpcServer } = await import('fenbu/rpc')
  const { createDubboServer } = await import('fenbu/dubbo')
  const { startServer } = await import('fenbu/testing')
  const free = await createRpcServer({ http: { port: 0 } })
  const fixed = await createRpcServer({ port: Number(process.argv[2]) })
  const dubbo = await createDubboServer()
  const server = await startServer()
  process.send({
    fixed: fixed.address.port,
    free: [free.address.port, free.httpAddress.port, dubbo.address.port, Number(new URL(server.url).port)],
  })
  await once(process, 'message')
  await Promise.all([free, fixed, dubbo, server].map((each) => each.close()))
  process.exit()
}
