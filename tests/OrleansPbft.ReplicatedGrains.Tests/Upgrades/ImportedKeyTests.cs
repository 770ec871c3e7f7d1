using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>An import inherits the keys that its lines list.</summary>
public sealed class ImportedKeyTests : IDisposable
{
    private static readonly ClientId Founder = new(1);
    private static readonly ClientId Silo = new(2);
    private static readonly ClientId Older = new(3);

    private readonly string _file = Path.GetTempFileName();

    public void Dispose() => File.Delete(_file);

    [Fact]
    public void Listed_and_inherited_keys_are_inherited_in_any_order_of_the_lines()
    {
        string[] lines = [LineOf(Founder), LineOf(Silo), LineOf(Older, "~inherited/"), LineOf(Silo, "~inherited/")];

        var (state, list, _) = Import(KeyInheritance.Default, lines);

        ClientId[] all = [Founder, Silo, Older];
        Assert.Equal([Silo, Older], all.Where(list.IsInherited));
        Assert.Equal([Founder], all.Where(list.Allows));
        Assert.Equal(state.Digest, Import(KeyInheritance.Default, [.. Enumerable.Reverse(lines)]).State.Digest);
    }

    [Fact]
    public void The_founders_can_leave_a_key_out()
    {
        var (_, list, _) = Import(new([], [$"{Silo}"]), LineOf(Silo), LineOf(Older));

        Assert.Equal((false, true), (list.IsInherited(Silo), list.IsInherited(Older)));
    }

    [Fact]
    public void A_key_with_a_name_is_inherited_only_if_the_lines_have_no_list_and_the_founders_name_it()
    {
        var tester = new ReplicatedGrainTester(typeof(CallerTests.CallerEchoGrain));
        tester.SignInAs("web", "admin");
        var (names, web) = (tester.ExportRows(), new KeyInheritance([$"{tester.Client}"], []));

        var (_, list, report) = Import(KeyInheritance.Default, names);

        Assert.False(list.IsInherited(tester.Client));
        Assert.Contains(report, static line => line.Contains("--inherit-key", StringComparison.Ordinal));
        Assert.True(Import(web, names).List.IsInherited(tester.Client));
        Assert.Throws<InvalidDataException>(() => Import(web, names, LineOf(Silo)));
        Assert.Throws<InvalidDataException>(() => Import(new([$"{Silo}"], []), names));
    }

    [Fact]
    public void The_named_keys_of_a_cluster_that_served_every_key_are_inherited_unless_they_are_left_out()
    {
        var tester = new ReplicatedGrainTester(typeof(CallerTests.CallerEchoGrain));
        tester.SignInAs("web", "admin");
        string[] lines = [tester.ExportRows(), """{"service":"Clients/1","key":"*","json":true}"""];

        var (_, list, _) = Import(KeyInheritance.Default, lines);

        Assert.Equal((true, false), (list.IsInherited(tester.Client), list.Allows(tester.Client)));
        Assert.False(Import(new([], [$"{tester.Client}"]), lines).List.IsInherited(tester.Client));
    }

    [Fact]
    public void A_line_cannot_hide_one_key_behind_another()
    {
        var line = LineOf(Silo).Replace($"\"client\":\"{Silo}", $"\"client\":\"{Older}", StringComparison.Ordinal);

        var refusal = Assert.Throws<InvalidDataException>(() => Import(KeyInheritance.Default, line));

        Assert.StartsWith("Line 1 cannot be imported. Its key must end", refusal.Message, StringComparison.Ordinal);
    }

    private static string LineOf(ClientId key, string prefix = "") =>
        $$$"""{"service":"Clients/1","key":"{{{prefix}}}{{{key}}}","json":{"client":"{{{key}}}","name":"silo","mayChange":true,"by":""}}""";

    private (StateSnapshot State, ClientRegister List, string[] Report) Import(
        KeyInheritance inheritance,
        params string[] lines
    )
    {
        File.WriteAllLines(_file, lines);
        var import = ImportTests.CreateImport(
            [typeof(CallerTests.CallerEchoGrain)],
            new ClientRegister([(Founder, "founder")])
        );
        import.Inheritance = inheritance;
        var (state, report) = import.Run(_file);
        return (state, ClientRegister.Open(state.OpenTables()[2]), report);
    }
}
