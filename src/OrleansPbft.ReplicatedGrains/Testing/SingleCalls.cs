namespace OrleansPbft.ReplicatedGrains;

/// <summary>Runs one grain call on this thread, as a request or read of its own and without a session.</summary>
internal static class SingleCalls
{
    extension(ReplicatedState state)
    {
        public byte[] RunAlone(ReadOnlySpan<byte> operation, in OperationContext context, bool isRead) =>
            isRead
                ? state.ReadAlone(operation, context.Client).Results ?? throw new CallAbandonedException()
                : state.ApplyAlone(operation, context, state.TryAlone(operation, context).Outcome);

        public ReadAnswer ReadAlone(ReadOnlySpan<byte> operation, ClientId client)
        {
            state.Commit();
            var job = new ReadJob(state.Trials.OpenSandbox(), [new(client, 1, [operation.ToArray()], default)]);
            job.Run(monitor: null);
            return job.Answers.Single();
        }

        /// <summary>Tries a call. It has no outcome if it cannot be finished.</summary>
        public TriedCall TryAlone(ReadOnlySpan<byte> operation, OperationContext context)
        {
            state.Commit();
            var draft = BatchEncoding.Encode(context.Timestamp, [RequestOf(operation, context.Client)]);
            var sandbox = state.Trials.OpenSandbox();
            var trial = new Trial(sandbox, draft, [true], context, default) { SeedAt = _ => context.Seed };
            trial.Run(monitor: null);
            return trial.Endorse(default).Calls.Span is [var tried] ? tried : TriedCall.Skipped;
        }

        /// <summary>Applies an outcome as a batch of its own, and returns the results.</summary>
        /// <param name="outcome">Empty to fail the operation as <see cref="ExecutionStatus.NotAgreed"/>.</param>
        public byte[] ApplyAlone(ReadOnlySpan<byte> operation, OperationContext context, ReadOnlyMemory<byte> outcome)
        {
            using var culture = CommonCulture.Enter();
            var (request, executor) = (RequestOf(operation, context.Client), new RequestExecutor(state));
            executor.Begin(request, ledger: null);
            var calls = new SettledCalls(outcome.IsEmpty ? [] : [outcome], ExecutionStatus.NotAgreed, Own: default);
            executor.Apply(request, context with { Position = 0 }, calls);
            state.EndorsedService.EndBatch();
            state.Commit();
            return executor.End(out _);
        }
    }

    private static Core.Request RequestOf(ReadOnlySpan<byte> operation, ClientId client) =>
        new(new(client, default, 1), [operation.ToArray()], default);
}
