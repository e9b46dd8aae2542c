import { formatColumns } from '../columns.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { throwIfAnyFailed } from '../outcomes.ts';

export interface GroupListOptions extends ConnectionOptions {
  readonly json?: boolean;
}

export async function listGroups(
  options: GroupListOptions,
  context: CommandContext,
): Promise<void> {
  const { output, errors: told, signal } = context;
  await withClient(context, options, async (client) => {
    const { groups, errors } = await client.admin().listGroups({ signal });
    const rows = groups.map(({ groupId, state, type, coordinatorId }) => ({
      groupId,
      state,
      type,
      coordinatorId,
    }));
    if (options.json) await output.writeJson(rows);
    else {
      const cells = rows.map((each) => [each.groupId, each.state, each.type, each.coordinatorId]);
      await output.write(formatColumns(['GROUP', 'STATE', 'TYPE', 'COORDINATOR'], cells));
    }
    throwIfAnyFailed(
      errors.map((error) => ({ error })),
      told,
    );
  });
}
