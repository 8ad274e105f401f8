import { CONSUMER_OPTIONS, type OrderEvent } from '../domain/topics.ts'
import { notificationOf, openNotificationChannel } from '../notifications/notifications.ts'
import type { RoleContext, RunningRole } from './role-context.ts'

/**
 * Notifies customers that an order was shipped or rejected. A crash between sending and recording a notification
 * repeats it, with the same id.
 */
export async function notifyCustomers(roleContext: RoleContext): Promise<RunningRole> {
  const { settled, shipped, notified } = roleContext.topics
  const { orders } = await roleContext.stores()
  const channel = await openNotificationChannel(roleContext.options.text('mail', 'log'), roleContext.folder)

  const notify = async (event: OrderEvent): Promise<void> => {
    if (event.stage === 'confirmed') return
    const note = event.reason === 'request-id-reused' ? 'refused' : 'notified'
    if (!(await orders.done(event.id)).has(note)) {
      await channel.send(notificationOf(event))
      await orders.note(event.id, note)
    }
    await notified.publish({ ...event, stage: 'notified' })
  }
  const { queue } = await shipped.subscribe('notifier', notify, CONSUMER_OPTIONS)
  await settled.subscribe('notifier', notify, CONSUMER_OPTIONS)
  return { url: queue, close: () => channel.close() }
}
