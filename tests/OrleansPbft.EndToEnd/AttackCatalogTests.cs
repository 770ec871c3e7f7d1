using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// Checks that OrleansPbft.Attacks has a worst-case input for every kind of message and every built-in operation.
/// </summary>
public sealed class AttackCatalogTests
{
    private static readonly string[] OnlyRead = ["Grains/Describe", "TransparencyLog/sign"];

    private static readonly string[] OnlyOrdered =
    [
        "Grains/Signed",
        "KeyValueStore/Put",
        "KeyValueStore/Delete",
        "KeyValueStore/Increment",
        "Grains/Remind",
        "Grains/Answer",
        "Grains/SetRoles",
        "Grains/AllowUsers",
        "Grains/RemoveRoles",
        "TransparencyLog/erase",
        "Clients/allow",
        "Clients/remove",
        "Configuration/checkpoint",
        "Configuration/propose",
        "Configuration/respond",
        "Configuration/renew",
        "Configuration/declare",
    ];

    [Fact]
    public async Task Every_kind_of_message_and_every_built_in_operation_has_an_attack()
    {
        var messages = Enum.GetValues<MessageKind>()
            .Except([MessageKind.None])
            .Select(static kind => $"Message/{kind}");
        var operations = BuiltInOperations.All;

        await using var benchmark = ProgramProcess.Start("Attacks", ["--list"]);
        Assert.Equal(0, await benchmark.ExitAsync());
        var byIsRead = benchmark
            .Output.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            .Select(static name => name.Split('/'))
            .Where(static parts => parts[0] != "Stranger")
            .ToLookup(static parts => parts is [_, _, .., "read"], static parts => $"{parts[0]}/{parts[1]}");

        Assert.Equal(messages.Concat(operations.Except(OnlyRead)).Order(), byIsRead[false].Distinct().Order());
        Assert.Equal(operations.Except(OnlyOrdered).Order(), byIsRead[true].Distinct().Order());
    }
}
