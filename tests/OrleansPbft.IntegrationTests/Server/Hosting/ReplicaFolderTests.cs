using Microsoft.Extensions.Configuration;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>A member's folder as a mounted secret. <c>eng/check-deploy</c> runs silos on really read-only ones.</summary>
public sealed class ReplicaFolderTests : IAsyncLifetime
{
    private const string Token = "0123456789abcdef";
    private const string TokenKey = "Pbft:Http:Token";

    private readonly DirectoryInfo _cluster = Directory.CreateTempSubdirectory("orleanspbft-folder-");
    private readonly List<string> _problems = [];

    private string Folder => Path.Combine(_cluster.FullName, "replica-0");

    public async ValueTask InitializeAsync() => await ConsoleRun.OfAsync("keys", "init", "--out", _cluster.FullName);

    public ValueTask DisposeAsync()
    {
        _cluster.Delete(recursive: true);
        return ValueTask.CompletedTask;
    }

    [Theory]
    [InlineData(null, Token)]
    [InlineData("", Token)]
    [InlineData("the-token-of-a-setting", "the-token-of-a-setting")]
    public void The_token_is_read_from_its_file_unless_a_setting_has_one(string? setting, string expected)
    {
        WriteToken(Token + "\n", UnixFileMode.UserRead);
        WriteToken("the-applications-token", UnixFileMode.UserRead, ConfigFolder.ApplicationToken);
        WriteToken("the-token-of-clients", UnixFileMode.UserRead, ConfigFolder.ClientToken);
        using var configuration = new ConfigurationManager();
        configuration.AddCommandLine(setting is null ? [] : [$"--{TokenKey}={setting}"]);

        ReplicaFolder.Load(Folder, _problems)!.Configure(configuration, _problems);

        Assert.Empty(_problems);
        Assert.Equal(expected, configuration[TokenKey]);
        Assert.Equal("the-applications-token", configuration["Pbft:Http:ApplicationToken"]);
        Assert.Equal("the-token-of-clients", configuration["Pbft:Http:ClientToken"]);
    }

    [Fact]
    public void A_silo_whose_last_token_was_withdrawn_starts_and_admits_no_operator()
    {
        WriteToken("\n", UnixFileMode.UserRead);

        var tokens = ReplicaFolder.Load(Folder, _problems)!.FirstTokens!;

        Assert.Empty(_problems.Concat(new HttpOptions { Token = tokens }.Problems()));
        Assert.True(new HttpAccess(tokens) is { NeedsToken: true, Operators: [] });
    }

    [Theory]
    [InlineData(Token, UnixFileMode.UserRead | UnixFileMode.OtherRead, "chmod 600")]
    public void An_insecure_token_file_is_refused(string text, UnixFileMode mode, string problem)
    {
        Requires.Unix("file modes");
        WriteToken(text, mode);

        Assert.Null(ReplicaFolder.Load(Folder, _problems));
        Assert.Contains(problem, Assert.Single(_problems), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_next_identity_key_is_used_even_if_it_cannot_replace_the_retired_one(bool canReplace)
    {
        var path = Path.Combine(Folder, ConfigFolder.IdentityKey);
        var next = KeyFile.PublicKeyIn(path);
        File.Move(path, ConfigFolder.NextOf(path));
        if (!canReplace)
            Directory.CreateDirectory(path); // a file's mode would not stop root

        var folder = ReplicaFolder.Load(Folder, _problems);

        Assert.Empty(_problems);
        Assert.Equal(next, folder!.Identity.PublicKey);
        Assert.Equal(canReplace, folder.RetiredIdentityProblem is null);
        Assert.Equal(canReplace, !File.Exists(ConfigFolder.NextOf(path)));
    }

    private void WriteToken(string text, UnixFileMode mode, string file = ConfigFolder.Token)
    {
        var path = Path.Combine(Folder, file);
        File.WriteAllText(path, text);
        if (!OperatingSystem.IsWindows())
            File.SetUnixFileMode(path, mode);
    }
}
