/** The built-in service that reports the recent calls of a server. */
export const STATISTICS_SERVICE = 'fenbu.Statistics'
