using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.Tests;

/// <summary>Members whose keys follow from their names, and who sign whatever a test wants.</summary>
internal static class TestMembers
{
    private static readonly ConcurrentDictionary<string, KeyPair> ByName = [];
    private static readonly ConcurrentDictionary<PublicKey, string> Names = [];

    public static string[] Founders => ["a", "b", "c", "d"];

    /// <summary>Makes the key of this name. The caller disposes of it.</summary>
    public static KeyPair NewKey(string name)
    {
        var key = KeyPair.FromSecret(SHA256.HashData(Encoding.UTF8.GetBytes(name)));
        Names[key.PublicKey] = name;
        return key;
    }

    /// <summary>Gets the key of this name, such as "a/admin". All tests share it.</summary>
    public static KeyPair Key(string name) => ByName.GetOrAdd(name, NewKey);

    public static KeyPair PairOf(PublicKey key) => Key(Names[key]);

    /// <returns>Null if no test has made the key.</returns>
    public static KeyPair? FindPair(ClientId client) =>
        Names.Keys.Where(key => key.ClientId == client).Select(PairOf).FirstOrDefault();

    public static MemberFile FileOf(string name, ReplicaAddress? address = null) =>
        MemberFile.Of(
            name,
            address ?? new($"{name}.example", 7000),
            Key($"{name}/admin"),
            Key($"{name}/identity"),
            Key($"{name}/voting"),
            Key($"{name}/client")
        );

    /// <summary>Founds a cluster, by default of a, b, c and d, with a key-value store for all clients.</summary>
    public static ClusterFile Found(
        string[]? names = null,
        ProtocolOptions? options = null,
        IReadOnlyList<ReplicaAddress>? addresses = null,
        string service = "KeyValueStore",
        bool isListed = false,
        bool hasProgram = true,
        string authority = ""
    )
    {
        MemberFile[] members = [.. (names ?? Founders).Select((name, i) => FileOf(name, addresses?[i]))];
        var founding = ClusterConfiguration.Found(
            [.. members.Select(static member => member.ToMember())],
            service,
            options ?? new() { Cluster = new(members.Length) },
            isListed ? members.Select(static member => member.ToClient()) : [],
            [
                .. RoleAuthorityList.Parse(authority).Settings,
                .. hasProgram ? ClusterConfiguration.BuiltInProgram.ToArray() : [],
            ]
        );
        return founding.Members.Aggregate(ClusterFile.Of(founding), (file, member) =>
            file.WithSignature(member.Name, SigningInput.Founding(founding).Sign(PairOf(member.AdminKey)))
        );
    }

    public static ConfigurationChanges Changes(params (string Name, string? Value)[] values) =>
        new(values.Select(static setting => KeyValuePair.Create(setting.Name, setting.Value)));

    public static ConfigurationChanges NewVotingKey(string member, string key) =>
        Changes((Setting.VotingKeyOf(member), $"{Key(key)}"));

    /// <summary>The changes after which a cluster has these members.</summary>
    public static ConfigurationChanges ToMembers(this ClusterConfiguration current, params string[] names)
    {
        var settings = current
            .Settings.RemoveRange(
                current.Members.SelectMany(static member => member.Settings).Select(static setting => setting.Key)
            )
            .SetItems(names.SelectMany(name => (current.Find(name) ?? FileOf(name).ToMember()).Settings))
            .SetItem(Setting.Members, string.Join(',', names));
        return ConfigurationChanges.Between(current.Settings, settings);
    }

    /// <summary>Lets members sign a checkpoint. By default the first quorum does.</summary>
    public static CertifiedState Certify(
        this ClusterConfiguration epoch,
        SequenceNumber sequence,
        StateHeader header,
        string[]? signers = null
    ) =>
        new(
            sequence.Value,
            header.Encode(),
            (
                signers ?? epoch.Members.Take(epoch.Membership.Cluster.Quorum).Select(static member => member.Name)
            ).ToDictionary(
                static name => name,
                name =>
                    SigningInput
                        .Checkpoint(
                            epoch.Membership.Id,
                            epoch.ReplicaOf(name)!.Value,
                            new(sequence, header.ComputeDigest(Digest.Zero, sequence))
                        )
                        .Sign(PairOf(epoch.Find(name)!.VotingKey))
            )
        );

    /// <summary>Makes a state without sessions, whose only service has this content.</summary>
    public static StateSnapshot StateWith(string service, StateTable content, SequenceNumber sequence, Instant time)
    {
        var buffer = new StateBuffer(StateSnapshot.Empty(["", service], new MemoryStateStorage()));
        content.Copy().CommitTo(buffer.Tables[1]);
        return buffer.TakeSnapshot(sequence, time, Digest.Zero, ProtocolOptions.DefaultRangeBytes);
    }

    /// <summary>Makes a state with which the current epoch would end.</summary>
    public static StateSnapshot FinalState(this ClusterFile file, ConfigurationChanges changes)
    {
        var (table, next) = (new StateTable(), new byte[Digest.Bytes]);
        file.Current.Next(changes).Digest.CopyTo(next);
        table.SetHeader(next);
        var sequence = file.Start.Sequence.Plus(file.Current.Options.CheckpointInterval);
        return StateWith(IConfigurationService.TableName, table, sequence, new(1));
    }

    /// <summary>Makes a certificate that ends the current epoch with its <see cref="FinalState"/>.</summary>
    public static EpochCertificate End(this ClusterFile file, ConfigurationChanges changes, string[]? signers = null)
    {
        var state = file.FinalState(changes);
        return new(changes, file.Current.Certify(state.Sequence, state.Header, signers));
    }

    public static ClusterFile Then(this ClusterFile file, ConfigurationChanges changes) => file.With(file.End(changes));

    /// <summary>Adds epochs that change only the version of a part of the program.</summary>
    public static ClusterFile After(this ClusterFile file, int epochs) =>
        Enumerable
            .Range(0, epochs)
            .Aggregate(file, static (file, _) =>
                file.Then(Changes((Setting.Program + "app", $"{file.Current.Epoch}")))
            );
}
