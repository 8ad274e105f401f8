// Rows of the clients, with fenbu's server in the same heap. Its queues, channels, sessions and watches count there.
import { until } from '../../cell.js'
import { rows as coordination } from './coordination.js'
import { rows as kv } from './kv.js'
import { rows as mq } from './mq.js'

/** The server's log keeps the position of each entry until a snapshot. */
const LOG_INDEX = [-Infinity, 150]
/** The broker's entries take more. A leaked queue would take about 3 KB. */
const BROKER_LOG_INDEX = [-Infinity, 1_500]

const withServer = ({ open }, heapBytes = LOG_INDEX) => ({ engine: 'server', open, keeps: { heapBytes } })
const socketsClosed = () =>
  until('end of the sockets', () => !process.getActiveResourcesInfo().includes('TCPSocketWrap'))

export const rows = {
  'znodes and watches': withServer(coordination['znodes and watches on fenbu']),
  // Each has three entries of about 70 bytes in the index: its start, a znode and its end.
  sessions: withServer(
    { open: (url) => ({ ...coordination['new sessions on fenbu'].open(url), settle: socketsClosed }) },
    [-Infinity, 300],
  ),
  'keys and watches': withServer(kv['keys and watches on fenbu']),
  // A known defect: the name of an empty data set stays.
  'data sets': withServer(kv['new data sets on fenbu'], [100, 600]),
  'AP data sets': withServer(kv['AP data sets on fenbu']),
  messages: withServer(mq['messages with a retry on amqp'], BROKER_LOG_INDEX),
  // The reply queue of each client stays until it expires.
  connections: withServer(mq['requests of new clients on amqp'], [-Infinity, 5_000]),
  'queues, bindings and channels': withServer(mq['temporary subscriptions on amqp'], BROKER_LOG_INDEX),
}
