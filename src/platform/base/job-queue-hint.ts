/** The end of the refusal of an SQL or Redis URL as a broker. It is empty for other URLs. */
export function jobQueueHint(url: string): string {
  if (!/^\s*(?:postgres(?:ql)?|mysql|mariadb|sqlite|rediss?|valkeys?)[:+-]/i.test(url)) return ''
  return '. Without a broker, use fenbu/workflow as a job queue in your SQL database: see the guide "A job queue", docs/guide/job-queue.md'
}
