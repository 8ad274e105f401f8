import { letterAbout, openLetterBox } from '../letters.ts'
import { CONSUMING, type OrderNews } from '../topics.ts'
import type { Work, Workplace } from './workplace.ts'

/**
 * Notifies customers that an order was shipped or rejected. A crash between sending and recording a notification
 * repeats it, with the same id.
 */
export async function notifyCustomers(workplace: Workplace): Promise<Work> {
  const { settled, shipped, notified } = workplace.topics
  const { orders } = await workplace.books()
  const letters = await openLetterBox(workplace.options.text('mail', 'log'), workplace.folder)

  const notify = async (news: OrderNews): Promise<void> => {
    if (news.stage === 'confirmed') return
    const note = news.reason === 'request-id-reused' ? 'refused' : 'notified'
    if (!(await orders.done(news.id)).has(note)) {
      await letters.send(letterAbout(news))
      await orders.note(news.id, note)
    }
    await notified.publish({ ...news, stage: 'notified' })
  }
  const { queue } = await shipped.subscribe('notifier', notify, CONSUMING)
  await settled.subscribe('notifier', notify, CONSUMING)
  return { url: queue, close: () => letters.close() }
}
