export { ClusterMonitor } from './cluster-monitor.ts'
export { LAG_MS_MAX, surveyCluster } from './survey.ts'
