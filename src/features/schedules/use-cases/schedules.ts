import { endRehearsal } from '../../../base/model/rehearsal.ts';
import type {
  ListSchedulesRequest,
  ListSchedulesResponse,
  ScheduleRequest,
  ScheduleResponse,
} from '../../../base/rpc/generated/varve/v1/schedule.ts';
import { recordChanges } from '../../../core/broker/access/changes.ts';
import { onTopic } from '../../../core/broker/use-cases/rights.ts';
import { isAudited } from '../../../core/broker/use-cases/use-case.ts';
import type { FeatureUseCases } from '../../feature-services.ts';

/** The use cases of delayed delivery. `schedule.proto` documents them. */
export interface ScheduleUseCases {
  schedule(request: ScheduleRequest): Promise<ScheduleResponse>;
  listSchedules(request: ListSchedulesRequest): Promise<ListSchedulesResponse>;
}

export const scheduleUseCases: FeatureUseCases<ScheduleUseCases> = {
  schedule: {
    needs: ({ topic }) => [onTopic('Write', topic)],
    // A single record is a write like any other. One that repeats outlasts its author's rights, so
    // the audit log names the author. Only its shard knows that a cancellation has ended one.
    rehearse: async () => endRehearsal(),
    run: (context, request) =>
      context.schedules.schedule(request, (repeats) => {
        if (!isAudited(context)) return;
        const changes = repeats.map((each) => ({ topic: request.topic, ...each }));
        const kind = { action: 'schedule', isRoutine: true };
        recordChanges(context.audit, context.caller, kind, changes, undefined);
      }),
  },
  listSchedules: {
    needs: ({ topic }) => [onTopic('Read', topic)],
    run: ({ schedules }, request) => schedules.list(request),
  },
};
