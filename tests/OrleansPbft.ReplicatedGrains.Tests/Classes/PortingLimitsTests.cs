using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class PortingLimitsTests
{
    [Fact]
    public void The_table_of_size_limits_has_the_limits_of_the_code()
    {
        var options = new ProtocolOptions { Cluster = new(4) };
        FormattableString[] rows =
        [
            $"a call of an observer, a stream item or an event | {EventLog.MaxEventBytes >> 10} KiB",
            $"a result for a caller outside | {options.MaxResultBytes >> 10} KiB",
            $"the arguments from a caller outside | {options.MaxRequestBytes >> 10} KiB",
            $"all that a call writes | {options.MaxOutcomeBytes >> 10} KiB",
            $"the fields and states of a grain | {ServiceState.MaxBytes >> 20} MiB",
            $"the work of a call | {GrainPrices.MaxSteps:N0} steps and {GrainPrices.MaxBytes >> 20} MiB",
            $"the explicit subscriptions of grains to a stream | {Subscriptions.MaxSubscribers}",
            $"what a client can catch up on | {EventLog.MaxBytes >> 20} MiB",
            $"a request or an answer of the outbox | {OutboxStore.MaxValueBytes >> 10} KiB",
            $"the nesting of a value | {ValueEncoder.MaxDepth} levels",
            $"the key of a grain | {GrainInterface.MaxKeyChars:N0} characters",
        ];

        var table = File.ReadLines(Path.Combine(Repository.Root, "docs/guides/determinism.md"))
            .SkipWhile(static line => !line.StartsWith("| what | at most | code ", StringComparison.Ordinal))
            .Skip(2)
            .TakeWhile(static line => line.StartsWith('|'))
            .Select(static line => string.Join('|', line.Split('|')[1..3]).Trim());

        Assert.Equal(rows.Select(FormattableString.Invariant), table);
    }
}
