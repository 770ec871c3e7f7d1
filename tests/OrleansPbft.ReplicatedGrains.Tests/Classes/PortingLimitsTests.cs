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
            $"a grain's fields and states, or a collection entry | {ServiceState.MaxBytes >> 20} MiB as stored, 32 MiB in memory",
            $"the work of a call | {GrainPrices.MaxSteps:N0} steps, and {GrainPrices.MaxBytes >> 20} MiB of allocations, including garbage",
            $"the nesting of a value | {ValueEncoder.MaxDepth} levels",
            $"the key of a grain | {GrainInterface.MaxKeyChars:N0} characters",
        ];

        var table = File.ReadLines(Path.Combine(Repository.Root, "docs/guides/determinism.md"))
            .SkipWhile(static line => !line.StartsWith("| what | at most | beyond that ", StringComparison.Ordinal))
            .Skip(2)
            .TakeWhile(static line => line.StartsWith('|'))
            .Select(static line => string.Join('|', line.Split('|')[1..3]).Trim());

        Assert.Equal(rows.Select(FormattableString.Invariant), table);
    }

    [Fact]
    public void The_guides_to_streams_and_the_outbox_have_the_limits_of_the_code()
    {
        var events = File.ReadAllText(Path.Combine(Repository.Root, "docs/guides/events.md"));
        var outbox = File.ReadAllText(Path.Combine(Repository.Root, "docs/guides/outbox.md"));

        Assert.Matches($@"\b{Subscriptions.MaxSubscribers} (\w+ )?(grains|subscri)", events);
        Assert.Contains($" {EventLog.MaxBytes >> 20} MiB", events, StringComparison.Ordinal);
        Assert.Contains($"may each take {OutboxStore.MaxValueBytes >> 10} KiB", outbox, StringComparison.Ordinal);
    }
}
