using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests.Hosting;

/// <summary>What the drafter of a charter and its readers are told. No silo runs.</summary>
[Trait("Category", "Long")]
public sealed class CharterCommandTests : IAsyncLifetime
{
    private const string First = "charter.json";

    private readonly CircleRig _rig = new();
    private string _fingerprint = "";

    public async ValueTask InitializeAsync() =>
        _fingerprint = await _rig.DraftAsync(First, renews: null, "alpha", "beta", "regulator");

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task A_role_that_no_attribute_names_is_refused_unless_the_drafter_lists_it()
    {
        var draft = Renewal("biling");

        var refusal = await CircleRig.RunAsync(draft);

        Assert.Null(refusal.Fields);
        Assert.Contains(
            "'biling' in an attribute. Did you mean 'billing'?",
            refusal.Lines[0],
            StringComparison.Ordinal
        );
        Assert.NotNull((await CircleRig.RunAsync(draft with { ExtraRoles = ["biling"] })).Fields);
    }

    [Fact]
    public async Task A_renewal_names_the_participants_that_it_removes_to_its_drafter_and_its_readers()
    {
        using (var folder = new Circles.CircleFolder(_rig.PathOf("beta")))
            folder.Accept(Charter.Load(_rig.PathOf(First)));
        var draft = Renewal("billing");

        var drafted = await CircleRig.RunAsync(draft);
        var shown = await CircleRig.RunAsync(HostTask("beta", draft.Output, fingerprint: null));

        string[] removals = ["  removes the party beta", "  removes the guest regulator"];
        Assert.Equal(removals, drafted.Lines.Intersect(removals));
        Assert.Equal(removals, shown.Lines.Intersect(removals));
    }

    [Fact]
    public async Task Another_build_does_not_accept_a_charter()
    {
        var start = HostTask("beta", _rig.PathOf(First), _fingerprint);

        var refusal = await CircleRig.RunAsync(start, [typeof(Circles.CircleGrain)]);

        Assert.Equal("Nothing was accepted.", refusal.Lines[^1]);
        using var folder = new Circles.CircleFolder(_rig.PathOf("beta"));
        Assert.Empty(folder.ReadCharters());
    }

    [Theory]
    [InlineData("kill -9 $$", "The host was killed or has crashed")]
    [InlineData("exit 1", "it is not a host")]
    public async Task A_program_that_was_killed_is_told_from_one_that_is_no_host(string script, string error)
    {
        Requires.Unix("a POSIX shell");

        var run = await ConsoleRun.OfAsync("grains", "circle", "host", _rig.PathOf("beta"), "--", "sh", "-c", script);

        Assert.Contains(error, run.Errors, StringComparison.Ordinal);
    }

    private CircleTask.Host HostTask(string name, string charter, string? fingerprint) =>
        new(_rig.PathOf(name), charter, fingerprint, [], null, null, null, TimeSpan.Zero);

    private CircleTask.Draft Renewal(string role) =>
        new(
            _rig.PathOf("alpha"),
            [new(_rig.PathOf("alpha", "alpha.card.json"), [role], IsGuest: false)],
            Needed: null,
            _rig.PathOf(First),
            Removals: [],
            _rig.PathOf("charter-2.json")
        );
}
