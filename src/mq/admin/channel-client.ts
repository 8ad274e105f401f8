import type { Channel, ChannelHandlers } from '../connection/channel.ts'

/** The part of an `MqClient` that reads and moves messages. */
export interface ChannelClient {
  readonly status: { readonly url: string; readonly broker: string | undefined }
  channel(handlers?: ChannelHandlers): Promise<Channel>
  close(): Promise<void>
}
