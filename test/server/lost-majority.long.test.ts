import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { startServer } from '../../src/server/index.ts'
import { freePort } from '../free-port.ts'
import { EXIT, fenbu } from '../tools/cli/command-line.ts'
import { expectHigher, openClients } from './backup-workload.ts'

const PAGE = readFileSync('docs/operating/cluster.md', 'utf8')

/** The commands under a heading of the page, each as its words. */
function commandsUnder(heading) {
  const [, block] = /```sh\n(.*?)\n```/s.exec(PAGE.split(`\n## ${heading}\n`)[1])
  return block.split('\n').map((line) => line.replace('npx fenbu ', '').split(' '))
}

it("the manual's recovery from a survivor keeps its data, and ends with three voters", async () => {
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-survivor-'))
  const stopping = new AbortController()
  let starts = []
  const closeAll = () => Promise.allSettled(starts.map(async (start) => (await start).close()))
  onTestFinished(async () => {
    stopping.abort()
    await closeAll()
    rmSync(folder, { recursive: true })
  })
  const ports = { 7431: await freePort(), 7432: await freePort(), 7433: await freePort() }
  const addresses = Object.values(ports).map((port) => `127.0.0.1:${port}`)

  /** Runs a documented command with free ports and temporary paths. A server runs in this process, in the background. */
  async function run(documented) {
    const words = documented.map((word, at) => {
      const isPath = ['--data', '--ledger', 'restore'].includes(documented[at - 1])
      return isPath
        ? join(folder, word.replace('/backups', ''))
        : word.replace(/743\d/g, (port) => ports[port])
    })
    const flag = (name) => words[words.indexOf(name) + 1]
    if (words[0] === 'cp') cpSync(join(folder, words[2]), join(folder, words[3]), { recursive: true })
    else if (words[0] === 'server') {
      const cluster = { members: flag('--cluster').split(','), onProblem() {} }
      const options = { port: Number(flag('--port')), data: flag('--data'), cluster }
      starts.push(startServer(options, { signal: stopping.signal }))
    } else {
      const result = await fenbu(...words)
      expect(result, words.join(' ')).toMatchObject({ exitCode: EXIT.OK })
      return result
    }
  }
  const status = (...flags) => run(['cluster', 'status', '--url', 'fenbu://127.0.0.1:7431', ...flags])
  const clientsAt = async (...at) => {
    const clients = await openClients(at, { hasMap: true })
    onTestFinished(clients.close)
    return clients
  }

  for (const command of commandsUnder('Start').slice(0, 3)) await run(command)
  const [survivor, ...lost] = await Promise.all(starts)
  const before = await clientsAt(addresses[0])
  await before.write(1)
  const last = await before.write(2)
  await before.close()
  // A confirm proves only that a majority has the message, and the survivor need not be part of it.
  await expect.poll(async () => (await status()).stdout, { timeout: 60_000 }).not.toMatch(/lag (?!0)/)

  await Promise.all(lost.map((server) => server.close()))
  for (const { data } of lost) rmSync(data, { recursive: true })
  expect((await status('--verbose')).stderr).toMatch(/coordination: epoch \d+, commit index [1-9]/)
  await survivor.close()

  starts = []
  for (const command of commandsUnder('Recover from a lost majority')) {
    // The operator adds a server once it runs. It is not ready before it has been added.
    if (command[1] === 'add') {
      const ask = () =>
        fenbu(
          'cluster',
          'status',
          '--url',
          command[2].replace(/743\d/, (port) => ports[port]),
        )
      await starts[0]
      await expect.poll(async () => (await ask()).exitCode, { timeout: 60_000 }).toBe(EXIT.OK)
    }
    await run(command)
  }

  // Without the survivor, every group needs both new members.
  const [recovered] = await Promise.all(starts)
  await recovered.close()
  const after = await clientsAt(addresses[1], addresses[2])
  await after.expectRounds([1, 2])
  expectHigher(await after.write(3), last)
})
