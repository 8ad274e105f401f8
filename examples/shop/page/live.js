const RECONNECT_MS = 2_000

/**
 * Calls `show(state)` for every new state, and `linked('live' | 'away')` with the connection status. Reconnects for as
 * long as the page is open, because a killed gateway is restarted.
 */
export function watchShop(show, linked) {
  const events = new EventSource('/events')
  events.onmessage = ({ data }) => {
    linked('live')
    show(JSON.parse(data))
  }
  events.onerror = () => {
    linked('away')
    // The browser does not reconnect after an HTTP error.
    if (events.readyState === EventSource.CLOSED) setTimeout(() => watchShop(show, linked), RECONNECT_MS)
  }
}
