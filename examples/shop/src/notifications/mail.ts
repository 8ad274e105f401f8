import { createTransport } from 'nodemailer'
import type { NotificationChannel } from './channel.ts'

/**
 * Sends notifications through the SMTP server of the URL. The shop has no customer addresses, so all mail goes to the
 * address in the URL's path. A resent notification keeps its `Message-ID`, which lets mail clients deduplicate it.
 */
export function openMail({
  protocol,
  hostname,
  port,
  username,
  password,
  pathname,
}: URL): NotificationChannel {
  const to = decodeURIComponent(pathname.slice(1))
  const mail = createTransport({
    pool: true,
    host: hostname,
    port: Number(port || (protocol === 'smtps:' ? 465 : 25)),
    secure: protocol === 'smtps:',
    ...(username !== '' && {
      auth: { user: decodeURIComponent(username), pass: decodeURIComponent(password) },
    }),
  })
  return {
    async send({ id, subject, text }) {
      await mail.sendMail({ from: 'shop@localhost', to, messageId: `<${id}@shop.localhost>`, subject, text })
    },
    async close() {
      mail.close()
    },
  }
}
