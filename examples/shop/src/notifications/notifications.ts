import { open } from 'node:fs/promises'
import type { OrderEvent } from '../domain/topics.ts'
import type { RunFolder } from '../run/run-folder.ts'
import type { Notification, NotificationChannel } from './channel.ts'

export function notificationOf({ id, item, quantity, stage, reason }: OrderEvent): Notification {
  const subject = stage === 'shipped' ? `Order ${id} has shipped` : `Order ${id} was rejected`
  const what = `${quantity} x ${item}`
  return { id: `${id}.${reason ?? stage}`, subject, text: stage === 'shipped' ? what : `${what}: ${reason}` }
}

/** `log`: a file of the run. `smtp://user:password@host:port/to@address`: mail. */
export async function openNotificationChannel(
  where: string,
  folder: RunFolder,
): Promise<NotificationChannel> {
  if (where === 'log') return await openLog(folder)
  const { openMail } = await import('./mail.ts')
  return openMail(new URL(where))
}

async function openLog(folder: RunFolder): Promise<NotificationChannel> {
  await folder.create()
  const file = await open(folder.notificationLog, 'a')
  return {
    send: async ({ subject, text }) => file.appendFile(`${subject}: ${text}\n`),
    close: () => file.close(),
  }
}
