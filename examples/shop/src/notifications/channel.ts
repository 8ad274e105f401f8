/** A notification to a customer. */
export interface Notification {
  /** Stable across redeliveries of the same event. */
  readonly id: string
  readonly subject: string
  readonly text: string
}

/** A channel for notifications: a log file or a mail server. */
export interface NotificationChannel {
  /** Resolves when the channel has accepted the notification. */
  send(notification: Notification): Promise<void>
  close(): Promise<void>
}
