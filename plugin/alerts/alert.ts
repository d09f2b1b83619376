// An alert, as the format `json` sends it. docs/reference/http-api.md explains the fields.

export interface Alert {
  readonly id: string
  /** `CLUSTER/KIND` */
  readonly problem: string
  readonly state: 'open' | 'solved'
  readonly title: string
  readonly text: string
  readonly cluster: string
  readonly since: string
  readonly at: string
  readonly subjects: readonly string[]
  readonly count: number
  readonly sender: string
  readonly console?: string
}
