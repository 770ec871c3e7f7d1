using System.Collections.Concurrent;
using System.Security.Cryptography;
using OrleansPbft.Core;
using OrleansPbft.Services;
using static OrleansPbft.Attacks.AttackedFederation;

namespace OrleansPbft.Attacks;

/// <summary>An attack for each command of the list of clients and of the configuration. The attacker is a member.</summary>
/// <remarks>A signed command of the configuration succeeds only once, so a steady attack sends commands that fail late.</remarks>
internal static class AdministrationAttacks
{
    private const string Clients = IClientList.ServiceName;
    private const string Configuration = IConfigurationService.ServiceName;
    private const int AllowedClients = 10_000;

    private static readonly ConcurrentDictionary<(int Number, string Name), KeyConsent> Consents = [];

    /// <summary>It is well-formed, so it takes a whole verification to refuse it.</summary>
    public static byte[] WrongSignature { get; } = [.. Enumerable.Repeat((byte)1, EnvelopeEncoding.SignatureBytes)];

    public static OperationAttack[] All { get; } =
    [
        new($"{Clients}/allow", "10,000 clients", Allow) { IsByFounder = true },
        new($"{Clients}/remove", "allows and removes clients", static number =>
            number % 2 == 0 ? Allow(number) : new RemoveClient(ClientOf(number - 1)).Encode()
        )
        {
            IsByFounder = true,
        },
        new OperationAttack(
            $"{Clients}/list",
            "full pages",
            static number => new ListClients(ClientOf(number % 1000)).Encode(),
            static federation =>
                federation.CallAllAsync(Clients, Enumerable.Range(0, 2000).Select(Allow), perRequest: 1)
        ).AsRead(),
        new OperationAttack(
            $"{Configuration}/propose",
            "200 new keys, and an option that the last check refuses",
            PrepareProposalAsync
        ).RejectedWith("ledger-fixed"),
        Of("read", "an open proposal of 200 keys", static (_, record) => new ReadMember(record.Name)).AsRead(),
        Of("respond", "wrong signatures for that proposal", static (_, record) =>
                new Respond(record.Name, record.Open!.Id, ProposalResponse.Approve, WrongSignature)
            )
            .RejectedWith("command-not-signed"),
        Of("renew", "a signed request with a wrong proof of the key", static (federation, record) =>
                RenewVotingKey.Of(
                    federation.Cluster.Configuration!,
                    record.Name,
                    new(NewKey(), WrongSignature),
                    new(record.Time!.Value),
                    federation.FaultyAdminKey
                )
            )
            .RejectedWith("member-key-not-proven"),
        Of("declare", "a large program, too late", static (_, record) =>
                new DeclareProgram(record.Name, record.Open!.Changes, WrongSignature)
            )
            .RejectedWith("program-already-agreed"),
        Of("checkpoint", "asks for a checkpoint in every batch", static (_, _) =>
            new RequestCheckpoint("replica-0")
        ) with
        {
            OperationsPerRequest = 1,
        },
    ];

    /// <summary>Gets the consent of a key that follows from its number, and so is the same in every run.</summary>
    public static KeyConsent ConsentOf(int number, string name) =>
        Consents.GetOrAdd((number % AllowedClients, name), static wanted =>
        {
            using var key = KeyPair.FromSecret(SHA256.HashData(BitConverter.GetBytes(wanted.Number)));
            return KeyConsent.Create(key, wanted.Name);
        });

    private static string ClientOf(int number) => $"{ConsentOf(number, FounderName).Client}";

    private static byte[] Allow(int number) =>
        new AllowClient(ClientOf(number), $"client{number}", $"{ConsentOf(number, FounderName)}").Encode();

    /// <param name="command">Gets the faulty member's record, which has a large open proposal.</param>
    private static OperationAttack Of(
        string name,
        string input,
        Func<AttackedFederation, MemberRecord, ConfigurationCommand> command
    ) => new($"{Configuration}/{name}", input, async federation =>
        {
            var record = await SubmitAsync(federation, new ReadMember(FaultyMember));
            if (record.Open is null)
                record = await SubmitAsync(federation, ProposeKeys(federation, record, Setting.Program));
            var operation = command(federation, record).Encode();
            return _ => operation;
        });

    private static async Task<OperationSource> PrepareProposalAsync(AttackedFederation federation)
    {
        var record = await SubmitAsync(federation, new ReadMember(FaultyMember));
        if (record.Open is { } open)
            await SubmitAsync(
                federation,
                Respond.Of(
                    federation.Cluster.Configuration!,
                    FaultyMember,
                    open,
                    ProposalResponse.Withdraw,
                    federation.FaultyAdminKey
                )
            );
        var operation = ProposeKeys(
                federation,
                record,
                Setting.Client,
                [new(Setting.Option + nameof(ProtocolOptions.LedgerMiB), "0")]
            )
            .Encode();
        return _ => operation;
    }

    /// <param name="prefix">Begins the settings' names. Keys that pose as parts of the program need no proofs.</param>
    private static Propose ProposeKeys(
        AttackedFederation federation,
        MemberRecord record,
        string prefix,
        params KeyValuePair<string, string>[] further
    )
    {
        var keys = Enumerable
            .Range(0, 200)
            .Select(number => new KeyValuePair<string, string>($"{prefix}c{number}", NewKey()));
        return Propose.Of(
            federation.Cluster.Configuration!,
            record,
            ConfigurationChanges.Of([.. keys, .. further]),
            [],
            federation.FaultyAdminKey
        );
    }

    private static string NewKey()
    {
        using var key = KeyPair.Create();
        return $"{key.PublicKey}";
    }

    private static async Task<MemberRecord> SubmitAsync(AttackedFederation federation, ConfigurationCommand command) =>
        MemberRecord.Decode(await federation.CallAsync(Configuration, command.Encode()));
}
