import { isLoopback, type ListenerOptions } from '../platform/host/index.ts'
import type { ManagementServerOptions } from './admin/index.ts'
import type { ResolvedServerOptions } from './options.ts'

const REQUEST_STARTS = ['GET ', 'HEAD ', 'POST ', 'PUT ', 'DELETE ']

/**
 * The listener option that serves the management API on the main port of a server on loopback. It takes no port of its own,
 * so it cannot collide with another server or with RabbitMQ. The code of the API loads with its first request.
 */
export function mainPortManagement(
  options: ResolvedServerOptions,
  answer: ManagementServerOptions['answer'],
): Pick<ListenerOptions, 'socketService'> {
  const { host, only } = options
  if (!isLoopback(host) || !only.includes('mq') || wouldBypassCredentials(options)) return {}
  const load = async () => (await import('./admin/index.ts')).managementSocketServer({ host, answer })
  let loading: ReturnType<typeof load> | undefined
  return {
    socketService: {
      recognises(bytes) {
        const start = String.fromCharCode(...bytes.subarray(0, 'DELETE '.length))
        if (REQUEST_STARTS.some((method) => start.startsWith(method))) return true
        return REQUEST_STARTS.some((method) => method.startsWith(start)) ? undefined : false
      },
      adopt(socket) {
        loading ??= load()
        loading.then(
          (serve) => serve(socket),
          (error: Error) => {
            socket.destroy()
            process.emitWarning(error)
          },
        )
      },
    },
  }
}

/** True if the server has credentials but no users of the broker, whose administrator is then the well-known `guest`. */
function wouldBypassCredentials({ mq, coordination, adminSecret, cluster }: ResolvedServerOptions): boolean {
  const credentials = [
    coordination.requireAuth,
    coordination.superDigest,
    adminSecret,
    cluster?.secret,
    cluster?.certificateName,
  ]
  return mq.users === undefined && credentials.some((one) => one !== undefined)
}
