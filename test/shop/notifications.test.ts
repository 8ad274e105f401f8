import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { afterEach, beforeEach, expect, test } from 'vitest'
import {
  notificationOf,
  openNotificationChannel,
} from '../../examples/shop/src/notifications/notifications.ts'
import { RunFolder } from '../../examples/shop/src/run/run-folder.ts'

let server: Server
/** The lines that the mail server received. */
let lines: string[]

beforeEach(async () => {
  lines = []
  server = createServer(takeMail)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
})

afterEach(() => new Promise((resolve) => server.close(resolve)))

test('a notification is sent by mail, and keeps its Message-ID when it is resent', async () => {
  const { port } = server.address() as AddressInfo
  const channel = await openNotificationChannel(
    `smtp://127.0.0.1:${port}/desk@shop.example`,
    new RunFolder('mail'),
  )
  const event = { id: 'a-1', item: 'keyboard', quantity: 2, stage: 'rejected', reason: 'sold-out' } as const
  await channel.send(notificationOf(event))
  await channel.send(notificationOf(event))
  await channel.close()
  const count = (line: string): number => lines.filter((one) => one === line).length
  expect(count('RCPT TO:<desk@shop.example>')).toBe(2)
  expect(count('Subject: Order a-1 was rejected')).toBe(2)
  expect(count('Message-ID: <a-1.sold-out@shop.localhost>')).toBe(2)
  expect(count('2 x keyboard: sold-out')).toBe(2)
})

/** As much of SMTP (RFC 5321) as one message needs. */
function takeMail(socket: Socket): void {
  let inMessage = false
  socket.on('error', () => socket.destroy())
  socket.write('220 test\r\n')
  createInterface({ input: socket }).on('line', (line) => {
    lines.push(line)
    if (inMessage && line !== '.') return
    inMessage = line === 'DATA'
    socket.write(inMessage ? '354 go on\r\n' : '250 fine\r\n')
  })
}
