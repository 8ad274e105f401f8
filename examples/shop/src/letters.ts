import { open } from 'node:fs/promises'
import type { RunFolder } from './run-folder.ts'
import type { OrderNews } from './topics.ts'

/** A notification to a customer. */
export interface Letter {
  /** Stable across redeliveries of the same event. */
  readonly id: string
  readonly subject: string
  readonly text: string
}

/** A channel for notifications: a log file or a mail server. */
export interface LetterBox {
  /** Resolves when the channel has accepted the notification. */
  send(letter: Letter): Promise<void>
  close(): Promise<void>
}

export function letterAbout({ id, item, quantity, stage, reason }: OrderNews): Letter {
  const subject = stage === 'shipped' ? `Order ${id} has shipped` : `Order ${id} was rejected`
  const what = `${quantity} x ${item}`
  return { id: `${id}.${reason ?? stage}`, subject, text: stage === 'shipped' ? what : `${what}: ${reason}` }
}

/** `log`: a file of the run. `smtp://user:password@host:port/to@address`: mail. */
export async function openLetterBox(where: string, folder: RunFolder): Promise<LetterBox> {
  if (where === 'log') return await openLog(folder)
  const { openMail } = await import('./mail.ts')
  return openMail(new URL(where))
}

async function openLog(folder: RunFolder): Promise<LetterBox> {
  await folder.create()
  const file = await open(folder.letters, 'a')
  return {
    send: async ({ subject, text }) => file.appendFile(`${subject}: ${text}\n`),
    close: () => file.close(),
  }
}
