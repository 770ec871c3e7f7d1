using System.Text;
using OrleansPbft.Security;
using OrleansPbft.Tests;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Services.Tests.Configuration;

/// <summary>Whoever trusts a founding document accepts only the epochs that a quorum of each previous one has signed.</summary>
public sealed class ClusterFileTests : IDisposable
{
    private static readonly ClusterFile Founded = Found(isListed: true);
    private static readonly ConfigurationChanges Wider = Changes(("option:LogWindow", "512"));
    private static readonly ConfigurationChanges Replace = Founded.Current.ToMembers("a", "b", "c", "e");

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-file-");
    private readonly string _path;

    public ClusterFileTests() => _path = Path.Combine(_folder.FullName, ConfigFolder.Cluster);

    private string Mark => Path.ChangeExtension(_path, ".verified");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public void A_cluster_file_round_trips()
    {
        var file = Founded.Then(Replace).Then(Wider);
        file.Save(_path);

        var read = ClusterFile.Load(_path);

        Assert.Equal((Founded.Id, file.Current.Digest, file.Start), (read.Id, read.Current.Digest, read.Start));
        Assert.Equal((2, 512), (read.Current.Epoch, read.Current.Options.LogWindow));
        Assert.Equal("KeyValueStore,Clients,Configuration", read.Current.AllServices);
        Assert.Equal(Founded.ToJson(), read.UpTo(0).ToJson());
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(4)]
    public void A_file_that_was_verified_before_has_the_same_epochs(int more)
    {
        var file = more == 0 ? Founded : Founded.Then(Replace).After(more - 1);

        var read = ClusterFile.ParseVerified(file.ToJson());

        Assert.Equal(
            file.Configurations.Select(epoch => epoch.Digest),
            read.Configurations.Select(epoch => epoch.Digest)
        );
        Assert.Equal((file.Start, file.ToJson()), (read.Start, read.ToJson()));
        if (more > 0)
            AssertRefused("", () => ClusterFile.ParseVerified(file.ToJson().Replace("e.example", "f.example")));
    }

    /// <summary>
    /// The test plants a false signature in the first epoch, to detect whether that epoch is verified again.
    /// </summary>
    [Fact]
    public void A_long_history_in_a_private_folder_is_verified_once_for_each_content()
    {
        var file = Founded.After(ClusterFile.PageSize + 1);
        var forged = WithFalseFirstEpoch(file);
        file.Save(_path);
        KeyFile.Save(Path.Combine(_folder.FullName, ConfigFolder.ClientKey), Key("a/client"));

        ClusterFile.LoadOwn(_path);
        Assert.Equal(DigestOf(file.ToJson()), File.ReadAllText(Mark));
        File.WriteAllText(_path, forged);
        AssertRefused("is not that of a member", () => ClusterFile.LoadOwn(_path));
        File.WriteAllText(Mark, DigestOf(forged, "d/client"));
        AssertRefused("is not that of a member", () => ClusterFile.LoadOwn(_path));
        File.WriteAllText(Mark, DigestOf(forged));

        Assert.Equal(file.Current.Digest, ClusterFile.LoadOwn(_path).Current.Digest);
        AssertRefused("is not that of a member", () => ClusterFile.Load(_path));
        Assert.Null(file.After(1).TryUpdate(_path));
        Assert.Equal(DigestOf(File.ReadAllText(_path)), File.ReadAllText(Mark));

        static string DigestOf(string json, string key = "a/client") =>
            Convert.ToHexStringLower(
                System.Security.Cryptography.HMACSHA256.HashData(
                    Encoding.UTF8.GetBytes(Key(key).ToPem()),
                    Encoding.UTF8.GetBytes(json)
                )
            );
    }

    [Fact]
    public void Only_the_new_epochs_of_a_copy_are_verified_and_adopted()
    {
        var file = Founded.After(3);
        File.WriteAllText(_path, WithFalseFirstEpoch(file));

        Assert.Equal(file.ToJson(), file.UpTo(1).Exchange(_path).ToJson());
        AssertRefused("is not that of a member", () => Founded.Exchange(_path));
    }

    [Fact]
    public void A_text_that_is_not_Unicode_is_refused_like_any_other_damage() =>
        AssertRefused("is not valid", static () => ClusterFile.Parse("""{"version":"\ud800"}"""));

    [Fact]
    public void The_id_depends_on_every_setting()
    {
        ClusterFile[] files =
        [
            Founded,
            Found(),
            Found(["b", "a", "c", "d"]),
            Found(service: "Counter"),
            Found(hasProgram: false),
            Found(options: new() { Cluster = new(4), LogWindow = 512 }),
            Found(addresses: [.. Enumerable.Range(1, 4).Select(static port => new ReplicaAddress("host", port))]),
        ];

        Assert.Distinct(files.Select(static file => file.Id));
        Assert.Equal(Founded.Id, Found(isListed: true).Id);
    }

    [Fact]
    public void Every_founder_signs_this_document_with_its_admin_key()
    {
        var content = Founded.ToContent();
        content.Signatures.Remove("c");
        var statement = SigningInput.Founding(Founded.Founding);

        AssertRefused("not signed by c", () => ClusterFile.Of(content));
        Assert.Equal(["c"], ClusterFile.Of(content, allowsUnsigned: true).Unsigned);
        AssertRefused("not signed by c", () => ClusterFile.Of(content with { Epochs = [Founded.End(Wider)] }, true));
        AssertRefused("founders signed", () => Founded.WithSignature("c", statement.Sign(Key("c/identity"))));
        AssertRefused("founders signed", () => Founded.WithSignature("c", Founded.Signatures["d"]));
        AssertRefused("founders signed", () => Founded.WithSignature("c", Found().Signatures["c"]));
        AssertRefused("founders signed", () => Founded.WithSignature("e", statement.Sign(Key("e/admin"))));
        AssertRefused("must have the epoch 0", () => ClusterFile.Of(Founded.After(1).Current));
    }

    [Fact]
    public void An_epoch_ends_only_with_the_voting_keys_of_a_quorum()
    {
        var two = Founded.End(Wider, ["a", "b"]);
        var statement = SigningInput.Checkpoint(Founded.Id, new(2), two.State.Read().Id);

        AssertRefused("2 members of epoch 0 have signed", () => Founded.With(two));
        AssertRefused("not that of a member", () => With("c", two.State.Signatures["b"]));
        AssertRefused("not that of a member", () => With("c", statement.Sign(Key("c/admin"))));
        AssertRefused("not that of a member", () => With("c", statement.Sign(Key("c/identity"))));
        AssertRefused("not that of a member", () => With("e", statement.Sign(Key("e/voting"))));
        Assert.Equal(1, With("c", statement.Sign(Key("c/voting"))).Current.Epoch);

        ClusterFile With(string name, byte[] signature) =>
            Founded.With(
                two with
                {
                    State = two.State with { Signatures = new(two.State.Signatures) { [name] = signature } },
                }
            );
    }

    [Fact]
    public void A_certificate_proves_only_its_own_changes_in_its_own_epoch()
    {
        var certificate = Founded.End(Wider);
        var next = Founded.With(certificate);

        AssertRefused("have not signed these changes", () => Founded.With(certificate with { Changes = Replace }));
        AssertRefused("not that of a member", () => Founded.With(Found().End(Wider)));
        AssertRefused("not that of a member", () => next.With(certificate));
        AssertRefused("not that of a member", () => Founded.With(next.End(Replace)));
        AssertRefused("not that of a member", () =>
            Founded.With(certificate with { State = certificate.State with { Sequence = 4096 } })
        );
    }

    /// <summary>Each checkpoint of epoch 1 has the digest of that epoch's configuration, and a quorum signs it.</summary>
    [Fact]
    public void An_ordinary_checkpoint_ends_no_epoch()
    {
        var file = Founded.Then(Wider);
        var checkpoint = file.Current.Certify(new(4096), Founded.FinalState(Wider).Header);

        AssertRefused("have not signed these changes", () => file.With(new(Changes(), checkpoint)));
    }

    [Fact]
    public void A_retired_voting_key_counts_in_no_later_epoch()
    {
        var file = Founded.Then(NewVotingKey("c", "c/2"));
        var certificate = file.End(Wider);
        certificate.State.Signatures["c"] = SigningInput
            .Checkpoint(file.Current.Membership.Id, new(2), certificate.State.Read().Id)
            .Sign(Key("c/voting"));

        AssertRefused("not that of a member of epoch 1", () => file.With(certificate));
    }

    /// <summary>
    /// Members store and forward the certificates that they accept. A certificate with megabytes of padding would be
    /// too large for others to fetch.
    /// </summary>
    [Theory]
    [InlineData("padding", null)]
    [InlineData("epoch", "padding")]
    [InlineData("previous", "padding")]
    [InlineData("cluster", "padding")]
    [InlineData("service", "KeyValueStore")]
    public void Nothing_can_be_added_to_a_valid_certificate(string name, string? value)
    {
        var padded = Founded.End(Wider) with { Changes = Changes(("option:LogWindow", "512"), (name, value)) };

        AssertRefused("have not signed these changes", () => Founded.With(padded));
    }

    [Fact]
    public void A_page_is_accepted_up_to_its_first_false_certificate()
    {
        var page = EpochCertificate.DecodePage(EpochCertificate.EncodePage(Founded.After(3).PageFrom(0)));

        Assert.Equal(3, Founded.WithProven(page).Current.Epoch);
        Assert.Equal(1, Founded.WithProven([page[0], page[2], page[1]]).Current.Epoch);
        Assert.Equal(1, Founded.WithProven([page[0], null!, page[1]]).Current.Epoch);
        Assert.All(["", "null", "{}", "[null]", "[{}]", "<html>"], json =>
            Assert.Same(Founded, Founded.WithProven(EpochCertificate.DecodePage(Encoding.UTF8.GetBytes(json))))
        );
        Assert.Empty(Founded.After(1).PageFrom(long.MaxValue));
    }

    [Fact]
    public void The_longer_of_two_files_with_the_same_history_is_chosen()
    {
        var (one, two, fork) = (Founded.After(1), Founded.After(2), Founded.Then(Wider));

        Assert.Same(two, one.Newest(two));
        Assert.Same(two, two.Newest(Founded));
        AssertRefused("differ in epoch 1", () => fork.Newest(one));
        AssertRefused("differ in epoch 1", () => two.Newest(fork));
        AssertRefused("One file is of the cluster", () => Found().Newest(two));
    }

    [Fact]
    public void A_saved_file_is_replaced_only_by_a_later_file_with_the_same_history()
    {
        Founded.After(1).Save(_path);

        Assert.Contains("differ in epoch 1", Founded.Then(Wider).After(1).TryUpdate(_path), StringComparison.Ordinal);
        Assert.Contains("One file is of", Found().After(2).TryUpdate(_path), StringComparison.Ordinal);
        Assert.Null(Founded.After(2).TryUpdate(_path));
        Assert.Null(Founded.TryUpdate(_path));

        Assert.Equal(Founded.After(2).Current.Digest, ClusterFile.Load(_path).Current.Digest);
    }

    [Theory]
    [InlineData("\"version\": 5", "\"version\": 1", "has version 1")]
    [InlineData("\"version\": 5", "\"version\": 5, \"colour\": 1", "is not valid")]
    [InlineData("\"epoch\": \"0\"", "\"epoch\": \"0\", \"epoch\": \"0\"", "is not valid")]
    [InlineData("\"epochs\": []", "\"epochs\": [null]", "An epoch is null")]
    [InlineData("d.example", "e.example", "Do not edit it")]
    public void An_edited_file_is_refused_with_its_name_and_the_reason(string text, string edited, string reason)
    {
        File.WriteAllText(_path, Founded.ToJson().Replace(text, edited, StringComparison.Ordinal));

        AssertRefused(reason, () => ClusterFile.Load(_path));
        AssertRefused(_path, () => ClusterFile.Load(_path));
    }

    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public void No_flipped_bit_yields_a_different_history()
    {
        var json = Found(["a"]).Then(Wider).ToJson();

        foreach (var at in PropertyCheck.Cases(Enumerable.Range(0, json.Length)))
        {
            var flipped = $"{json[..at]}{(char)(json[at] ^ (1 << (at % 7)))}{json[(at + 1)..]}";
            var failure = Record.Exception(() => Assert.Equal(json, ClusterFile.Parse(flipped).ToJson()));
            Assert.True(failure is null or InvalidDataException, $"At {at}: {failure}");
        }
    }

    [Fact]
    public void A_members_file_has_only_keys_that_have_signed_its_name()
    {
        var (file, other) = (FileOf("a"), FileOf("b"));
        Dictionary<string, byte[]> both = new([.. file.Proofs, .. other.Proofs]);
        MemberFile[] edited =
        [
            file with
            {
                Name = "b",
            },
            file with
            {
                Address = "a.example",
            },
            file with
            {
                Proofs = [],
            },
            file with
            {
                AdminKey = other.AdminKey,
                Proofs = both,
            },
            file with
            {
                IdentityKey = other.IdentityKey,
                Proofs = both,
            },
            file with
            {
                VotingKey = other.VotingKey,
                Proofs = both,
            },
            file with
            {
                ClientKey = other.ClientKey,
                Proofs = both,
            },
        ];

        File.WriteAllText(_path, file.ToJson());
        Assert.Equal(Founded.Current.Find("a"), MemberFile.Load(_path).ToMember());
        foreach (
            var json in edited.Select(static member => member.ToJson()).Concat(["", "null", "{}", Founded.ToJson()])
        )
        {
            File.WriteAllText(_path, json);
            AssertRefused($"{_path} is not a member's file", () => MemberFile.Load(_path));
        }
    }

    private static string WithFalseFirstEpoch(ClusterFile file) =>
        file.ToJson()
            .Replace(
                Convert.ToBase64String(file.Certificates[0].State.Signatures["a"]),
                Convert.ToBase64String(new byte[64]),
                StringComparison.Ordinal
            );

    private static void AssertRefused(string reason, Func<object> read) =>
        Assert.Contains(reason, Assert.Throws<InvalidDataException>(read).Message, StringComparison.Ordinal);
}
