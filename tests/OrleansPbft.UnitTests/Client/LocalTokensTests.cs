using System.Net;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>A client sends a silo's own token only to an address of that silo, and only while it runs.</summary>
public sealed class LocalTokensTests : IDisposable
{
    private const string Silo = "http://127.0.0.1:5080/";

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("orleanspbft-tokens-");

    private string Folder => Path.Combine(_home.FullName, "tokens");

    public void Dispose() => _home.Delete(recursive: true);

    [Theory]
    [InlineData(Silo, Silo, Silo)]
    [InlineData(Silo, "http://localhost:5080", Silo)]
    [InlineData("http://[::1]:5080", "http://localhost:5080", "http://[::1]:5080/")]
    [InlineData("http://localhost:5080", "http://[::1]:5080", "http://[::1]:5080/")]
    [InlineData("http://0.0.0.0:5080", "http://0.0.0.0:5080", Silo)]
    [InlineData("http://0.0.0.0:5080", "http://192.0.2.1:5080", null)]
    [InlineData(Silo, "http://[::1]:5080", null)]
    [InlineData(Silo, "http://127.0.0.2:5080", null)]
    [InlineData(Silo, "http://127.0.0.1:5081", null)]
    [InlineData(Silo, "https://127.0.0.1:5080", null)]
    [InlineData(Silo, "http://silo.localhost:5080", null)]
    public void A_token_goes_only_to_a_loopback_address_of_its_silo(string listening, string endpoint, string? sentTo)
    {
        using var silo = new LocalTokens("operator", "client", LocalTokens.LoopbackOf(new(listening))).Publish(Folder);
        var address = new Uri(endpoint);

        var found = LocalTokens.Find(ref address, Folder);

        Assert.Equal(sentTo is null ? (null, null) : ("operator", "client"), (found?.Operator, found?.Client));
        Assert.Equal(new(sentTo ?? endpoint), address);
    }

    [Fact]
    public void The_file_is_private_and_ends_with_its_silo()
    {
        using (Publish("first"))
        {
            OtherAccounts.AssertCannotRead(Folder);
            OtherAccounts.AssertCannotReadFilesIn(Folder);
        }

        Assert.Empty(Directory.GetFiles(Folder));
    }

    [Fact]
    public void The_file_of_a_killed_silo_is_ignored_and_the_next_silo_deletes_it()
    {
        string path;
        using (Publish("killed"))
            path = Assert.Single(Directory.GetFiles(Folder));
        File.WriteAllText(path, "killed\nkilled\n127.0.0.1:5080");
        Assert.Null(Find());

        using var next = Publish("next");

        Assert.Equal("next", Find());
        Assert.False(File.Exists(path));
    }

    [Fact]
    public void A_new_silo_leaves_the_file_of_a_running_one()
    {
        using var running = Publish("running");
        using var other = Publish("other", port: 5081);

        Assert.Equal("running", Find());
    }

    [Fact]
    public void The_token_is_found_after_the_host_is_renamed_but_not_on_another_machine()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Only Linux renames a host while its programs run.");
        using var running = Publish("running");
        var path = Assert.Single(Directory.GetFiles(Folder));
        var parts = Path.GetFileName(path).Split('.');

        Assert.Equal("running", FindAs($"{parts[0]}.{parts[1]}.former-name.token"));
        Assert.Equal("running", FindAs($"{parts[0]}.{Environment.MachineName}.token")); // as 1.0.0 names it
        Assert.Null(FindAs($"{parts[0]}.0123456789abcdef.other-machine.token"));

        string? FindAs(string name)
        {
            File.Move(path, path = Path.Combine(Folder, name));
            return Find();
        }
    }

    [Fact]
    public void The_options_of_a_client_do_not_print_its_token() =>
        Assert.DoesNotContain(
            "secret",
            $"{new PbftClientOptions { Endpoints = [new(Silo)], Token = "secret" }}",
            StringComparison.Ordinal
        );

    private IDisposable Publish(string token, int port = 5080) =>
        new LocalTokens(token, token, [new(IPAddress.Loopback, port)]).Publish(Folder);

    private string? Find()
    {
        var address = new Uri(Silo);
        return LocalTokens.Find(ref address, Folder)?.Operator;
    }
}
