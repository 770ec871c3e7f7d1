using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// Checks that OrleansPbft.Attacks has a worst-case input for every kind of message and every built-in operation.
/// </summary>
public sealed class AttackCatalogTests
{
    [Fact]
    public async Task Every_kind_of_message_and_every_built_in_operation_has_an_attack()
    {
        var messages = Enum.GetValues<MessageKind>()
            .Except([MessageKind.None])
            .Select(static kind => $"Message/{kind}");
        var operations = BuiltInOperations.All;

        await using var benchmark = ProgramProcess.Start("Attacks", ["--list"]);
        Assert.Equal(0, await benchmark.ExitAsync());
        var attacked = benchmark
            .Output.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            .Select(static name => name.Split('/'))
            .Where(static parts => parts[0] != "Stranger")
            .Select(static parts => $"{parts[0]}/{parts[1]}");

        Assert.Equal(messages.Concat(operations).Order(), attacked.Distinct().Order());
    }
}
