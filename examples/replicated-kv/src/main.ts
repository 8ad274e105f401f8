import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from 'fenbu/kv'
import { startServer } from 'fenbu/server'

// Three servers that replicate one map. They share a process here so that one command shows everything; in production
// each runs `fenbu server --cluster …` on its own machine.

const firstPort = Number(process.argv[2] ?? 7431)
const members = [0, 1, 2].map((i) => `127.0.0.1:${firstPort + i}`)
const folder = await mkdtemp(join(tmpdir(), 'replicated-kv-'))

const servers = await Promise.all(
  members.map((_, i) =>
    startServer({
      port: firstPort + i,
      data: join(folder, `server-${i}`),
      cluster: { members, onProblem: console.error },
    }),
  ),
)

const map = connect(`fenbu://${members.join()}`)
const text = new TextEncoder()

const { version } = await map.put('colour', text.encode('red'))
console.log(`colour is red, version ${version}`)

// Compare-and-set: the first put succeeds, and the second fails because the version has changed.
console.log(await map.put('colour', text.encode('blue'), { ifVersion: version }))
console.log(await map.put('colour', text.encode('green'), { ifVersion: version }))

// A cluster of three tolerates the loss of one server.
await servers[0]?.close()
const found = await map.get('colour')
console.log(`without ${members[0]}, colour is ${new TextDecoder().decode(found?.value)}`)

await map.close()
await Promise.all(servers.map((server) => server.close()))
await rm(folder, { recursive: true })
