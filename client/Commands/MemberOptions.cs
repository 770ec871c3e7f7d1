using OrleansPbft.ClientConsole.Keys;
using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>The options of commands that act for a member, and what these commands have in common.</summary>
/// <param name="signs">False for a command that does not need the administrator's key.</param>
internal sealed class MemberOptions(CommandContext context, Command command, bool signs = true)
{
    // After the last approval the silos usually report readiness at once. So poll for 5 s, to show the outcome.
    private const int MaxPolls = 25;
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    private readonly Option<string?> _folder = command.AddOption<string?>(
        "--folder",
        "folder",
        "Your member's folder. By default that of --config."
    );
    private readonly AdminKeyOptions? _adminKey = signs ? new(context, command) : null;

    public static IEnumerable<string> LinesOf(ProposalDocument proposal) =>
        [
            $"proposal {proposal.Id}",
            .. proposal.Changes.Select(static line => $"  {line}"),
            $"  approved by {string.Join(", ", proposal.Approvals)}; it needs {proposal.Needs}",
        ];

    /// <summary>Connects to the cluster, and catches up with its current configuration.</summary>
    /// <exception cref="UsageException">The cluster is a local cluster, which has no members.</exception>
    public static async Task<(ConfigurationClient Service, ClusterConfiguration Current)> ConnectAsync(
        CommandContext context,
        ParseResult parse,
        CancellationToken cancelled
    )
    {
        var client = await context.ConnectAsync(parse, cancelled);
        if (client.Cluster.Configuration is not { } known)
            throw new UsageException(
                "A local cluster has no members. Give --config and a folder of a federation, or the --endpoint of an Orleans cluster."
            );
        var service = new ConfigurationClient(client, () => client.Cluster.Configuration!);
        await service.ReadAsync(known.Members[0].Name, cancelled); // makes the client learn the current epoch
        return (service, client.Cluster.Configuration);
    }

    /// <exception cref="UsageException">No member's folder is named.</exception>
    public string FolderOf(ParseResult parse) =>
        FindFolder(parse)
        ?? throw new UsageException(
            $"This needs your member's folder, which has a {ConfigFolder.Member}. Give it with --config, or with --folder."
        );

    public bool HasFolder(ParseResult parse) => parse.Has(_folder);

    /// <summary>False if the command line has only a client's folder, which leads to no silo's HTTP API.</summary>
    public bool NamesSilo(ParseResult parse) =>
        parse.Has(_folder)
        || context.Options.HasEndpoint(parse)
        || context.Options.TargetOf(parse).Endpoint is not null
        || FindFolder(parse) is not null;

    public AdminKey OpenAdminKey(ParseResult parse, Member self, CancellationToken cancelled, string? folder = null) =>
        AdminKey.OpenCurrent(
            _adminKey!.FileOf(parse) ?? Path.Combine(folder ?? FolderOf(parse), ConfigFolder.AdminKey),
            self,
            _adminKey.AccessOf(parse, cancelled)
        );

    public string NameOf(ParseResult parse) => MemberFile.Load(Path.Combine(FolderOf(parse), ConfigFolder.Member)).Name;

    /// <summary>Reads --new-key, which names a key that was made on the server; null if the key is to be made here.</summary>
    /// <param name="maker">The command that makes such a key.</param>
    /// <exception cref="UsageException">The line is not valid, or is missing although the silo makes its own keys.</exception>
    public SignedName? NewKeyOf(ParseResult parse, Option<string?> option, string maker)
    {
        var (line, name) = (parse.GetValue(option), NameOf(parse));
        if (line is null && !ConfigFolder.KeepsKeysOnServer(FolderOf(parse)))
            return null;
        return
            SignedName.TryParse(PastedLine.Read(line ?? "")) is { } key
            && SigningInput.Possession(name).IsSignedBy(key.Key, key.Signature)
            ? key
            : throw new UsageException(
                $"Give --new-key the line that 'pbft {maker}' prints on the server of {name}. Nothing was changed. See 'pbft docs deployment replace-keys-and-disks'."
            );
    }

    /// <summary>Finds the member that the command line acts for.</summary>
    /// <exception cref="UsageException">The folder's member is not in the current configuration.</exception>
    private Member SelfIn(ClusterConfiguration current, ParseResult parse)
    {
        var name = NameOf(parse);
        return current.Find(name) ?? throw new UsageException($"{name} is not a member in epoch {current.Epoch}.");
    }

    /// <summary>
    /// Gets the HTTP address of the member's own silo, from --endpoint or else from the settings in the member's
    /// folder. --folder overrides the console's default address, which may be that of another member's silo. The
    /// calling command uses the folder's token.
    /// </summary>
    public Uri SiloOf(ParseResult parse)
    {
        if (FindFolder(parse) is { } folder)
            GlobalOptions.UseTokenIn(folder);
        if (context.Options.HasEndpoint(parse))
            return context.Options.EndpointOf(parse);
        return (parse.Has(_folder) ? null : context.Options.TargetOf(parse).Endpoint)
            ?? EndpointIn(FolderOf(parse))
            ?? throw new UsageException(
                $"{Path.GetFullPath(Path.Combine(FolderOf(parse), ConfigFolder.Settings))} does not say where the silo listens. Give its address with --endpoint."
            );
    }

    /// <summary>Reads the address of the HTTP API from the settings in a member's folder; null if they have none.</summary>
    public static Uri? EndpointIn(string folder) =>
        SettingIn(folder, "Urls")?.Split(';')[0] is { } url
            ? GlobalOptions.AddressOf(url.Replace("0.0.0.0", "127.0.0.1", StringComparison.Ordinal))
            : null;

    /// <summary>Gets the directory of the replica's journal from the settings in the member's folder.</summary>
    public string JournalDirectoryOf(ParseResult parse)
    {
        const string Key = "Pbft:JournalDirectory";
        var path = SettingIn(FolderOf(parse), Key) ?? ConfigFolder.Journals;
        return TypedPath.FindProblem(Key, path) is { } problem
            ? throw new InvalidDataException(problem)
            : Path.Combine(FolderOf(parse), path);
    }

    /// <summary>Replaces the member's voting key. The member's administrator signs the change, which begins a new epoch.</summary>
    /// <param name="saveKey">Called once, after the administrator has signed and before the change is sent.</param>
    /// <returns>The fingerprint of the new key.</returns>
    public async Task<string> RenewVotingKeyAsync(
        ParseResult parse,
        Func<Member, Task<ProvenKey>> createKey,
        CancellationToken cancelled,
        Action? saveKey = null
    )
    {
        ProvenKey? next = null;
        try
        {
            var (service, current) = await ConnectAsync(context, parse, cancelled);
            var self = SelfIn(current, parse);
            using var admin = OpenAdminKey(parse, self, cancelled);
            await service.RenewVotingKeyAsync(self.Name, async () => next = await createKey(self), Sign, cancelled);

            RenewVotingKey Sign(ClusterConfiguration epoch, ProvenKey key, Instant now)
            {
                var signer = admin.For(Where(epoch), $"{self.Name} gets the voting key {FingerprintOf(key)}");
                var renewal = RenewVotingKey.Of(epoch, self.Name, key, now, signer);
                saveKey?.Invoke();
                saveKey = null;
                return renewal;
            }
        }
        catch (PbftTimeoutException)
        {
            throw new PbftTimeoutException(
                next is null
                    ? "No quorum of the members answers, and a new voting key needs one. Nothing was changed. 'pbft doctor' says who is down, or out of this machine's reach."
                    : "The cluster did not answer in time, and the new key may still take effect when a quorum is back. "
                        + "So delete neither the old journal nor the new one until the cluster works again. Then 'pbft members' shows which key is valid.",
                mayHaveExecuted: next is not null
            );
        }

        return FingerprintOf(next!);

        static string FingerprintOf(ProvenKey next) =>
            PublicKey.TryParse(next.Key, out var key) ? key.Fingerprint : next.Key;
    }

    /// <summary>Sets <see cref="ProposeAsync"/> as the action of the command, and returns the command.</summary>
    public Command WithProposal(Action<ConfigurationEdit, ParseResult> change) =>
        context.WithAction(command, (parse, cancelled) => ProposeAsync(parse, change, cancelled));

    /// <summary>Opens a proposal, which its proposer thereby approves.</summary>
    /// <param name="change">
    /// Changes the settings of the current configuration, and adds a proof of possession for each new key.
    /// </param>
    public async Task<CommandOutput> ProposeAsync(
        ParseResult parse,
        Action<ConfigurationEdit, ParseResult> change,
        CancellationToken cancelled
    )
    {
        var (service, current) = await ConnectAsync(context, parse, cancelled);
        var self = SelfIn(current, parse);
        using var admin = OpenAdminKey(parse, self, cancelled);
        var edit = new ConfigurationEdit(current, self, admin);
        change(edit, parse);
        var changes = ConfigurationChanges.Between(current.Settings, edit.Settings);
        var record = await service.ReadAsync(self.Name, cancelled);
        var signer = admin.For(Statement(current, "Propose", record.NextProposal, changes));
        var propose = Propose.Of(current, record, changes, edit.Proofs, signer) with
        {
            ClientProofs = [.. edit.ClientProofs.Select(static proof => $"{proof}")],
        };
        edit.SaveKey?.Invoke();
        return Describe(current, propose.Id, changes, await service.SubmitAsync(propose, cancelled));
    }

    /// <summary>Approves or withdraws a proposal.</summary>
    public async Task<CommandOutput> RespondAsync(
        ParseResult parse,
        string id,
        ProposalResponse response,
        CancellationToken cancelled
    )
    {
        var (service, current) = await ConnectAsync(context, parse, cancelled);
        var (self, proposal) = (SelfIn(current, parse), await FindAsync(service, id, cancelled));
        using var admin = OpenAdminKey(parse, self, cancelled);
        var signer = admin.For(Statement(current, $"{response}", proposal.Id, proposal.Changes));
        var record = await service.SubmitAsync(Respond.Of(current, self.Name, proposal, response, signer), cancelled);
        // Do not poll for the outcome of a proposal to run a new build. The silos exit when that proposal takes effect,
        // so they could not answer.
        if (record.Open is { Round: not null } && proposal.Changes.Touches(Setting.Program))
            return Describe(current, id, proposal.Changes, record)
                .WithLine(
                    "Once all silos are ready, each ends with exit code 3, and must be started with the new build."
                );
        try
        {
            for (var i = 0; i < MaxPolls && record.Open?.Round is not null; i++)
            {
                await Task.Delay(PollInterval, context.Io.Time, cancelled);
                record = await service.ReadAsync(record.Name, cancelled);
            }
        }
        catch (Exception failure) when (failure is PbftException or OperationCanceledException)
        {
            return Failures.EndedEarly(
                failure,
                hasEffects: true,
                [$"Your response to {id} is recorded. 'members proposals' and 'members history' show its outcome."],
                new { }
            );
        }

        return Describe(current, id, proposal.Changes, record);
    }

    /// <summary>Reads an open proposal.</summary>
    /// <exception cref="PbftOperationException">The proposal is not open. The message gives the reason.</exception>
    public static async Task<ConfigurationProposal> FindAsync(
        ConfigurationClient service,
        string id,
        CancellationToken cancelled
    )
    {
        var proposer = ConfigurationProposal.ProposerOf(id);
        var record = IClientList.IsName(proposer) ? await service.ReadAsync(proposer, cancelled) : null;
        return record?.Open is { } open && open.Id == id
            ? open
            : throw new PbftOperationException(
                ExecutionStatus.Rejected,
                $"{MemberRecord.WhyNotOpen(record, id)} 'members proposals' lists the open ones."
            );
    }

    private string? FindFolder(ParseResult parse) =>
        (parse.GetValue(_folder) ?? context.Options.TargetOf(parse).Folder) is { } folder
        && File.Exists(Path.Combine(folder, ConfigFolder.Member))
            ? folder
            : null;

    private static string? SettingIn(string folder, string key) =>
        UserSettings.ValueOf(ConsoleSettings.In(folder), key);

    private static string Where(ClusterConfiguration current) =>
        $"cluster {current.Membership.ClusterId}, epoch {current.Epoch}";

    private static string[] Statement(
        ClusterConfiguration current,
        string verb,
        string id,
        ConfigurationChanges changes
    ) => [Where(current), $"{verb} {id}:", .. changes.Describe(current.Settings).Select(static line => $"  {line}")];

    private static CommandOutput Describe(
        ClusterConfiguration current,
        string id,
        ConfigurationChanges proposed,
        MemberRecord record
    )
    {
        var open = record.Open?.Id == id ? ProposalDocument.Of(current, record.Open) : null;
        var changes = proposed.Describe(current.Settings);
        var json = new
        {
            id,
            changes,
            open?.Needs,
            outcome = open is null ? record.OutcomeText : null,
        };
        if (open is null)
            return CommandOutput.Done(
                [$"proposal {id}", .. changes.Select(static line => $"  {line}"), $"  it {record.OutcomeText}"],
                json
            );
        var output = CommandOutput.Done(LinesOf(open), json);
        return open.Approvals.Length < current.Membership.Cluster.Quorum
            ? output.WithLine($"The others check it with 'members proposals {id}', and run 'members approve {id}'.")
            : output;
    }
}

/// <summary>The new configuration of a proposal, while a command is still editing it.</summary>
internal sealed class ConfigurationEdit(ClusterConfiguration current, Member proposer, AdminKey admin)
{
    public ClusterConfiguration Current => current;

    public Member Proposer => proposer;

    public string[] Members => Settings[Setting.Members].Split(',');

    public Dictionary<string, string> Settings { get; } = new(current.Settings);

    /// <summary>The signatures that prove possession of the new keys, by key fingerprint.</summary>
    public Dictionary<string, byte[]> Proofs { get; } = [];

    public List<SignedName> ClientProofs { get; } = [];

    /// <summary>Saves a new private key, after the proposal is signed and before it is sent.</summary>
    public Action? SaveKey { get; private set; }

    public void AddClient(SignedName proof)
    {
        Settings[Setting.Client + proof.Name] = proof.Key.ToString();
        ClientProofs.Add(proof);
    }

    /// <summary>Appends a member. If the cluster serves only listed clients, also lists the client key of the member's silo.</summary>
    public void Add(MemberFile file)
    {
        if (current.Find(file.Name) is not null || Settings.ContainsKey(Setting.Client + file.Name))
            throw new UsageException(
                $"The cluster has a member or a client {file.Name} already. The new member needs another name."
            );
        Settings[Setting.Members] += $",{file.Name}";
        Set(file.ToMember().Settings);
        if (current.Access == AccessMode.Listed)
            AddClient(file.ToClientProof());
        foreach (var (key, proof) in file.Proofs)
            Proofs[key] = proof;
    }

    /// <summary>Removes a member, the client key of its silo, and the keys and roles of its domains.</summary>
    public void Remove(string name)
    {
        foreach (var setting in Require(name).Settings)
            Settings.Remove(setting.Key);
        Settings.Remove(Setting.Client + name);
        Settings[Setting.Members] = string.Join(',', Members.Where(member => member != name));
        SetAuthority(current.RoleAuthority.RestrictTo(Members));
    }

    public void SetAuthority(RoleAuthorityList authority)
    {
        foreach (var (name, _) in current.RoleAuthority.Settings)
            Settings.Remove(name);
        Set(authority.Settings);
    }

    public void Set(IEnumerable<KeyValuePair<string, string>> settings)
    {
        foreach (var (name, value) in settings)
            Settings[name] = value;
    }

    public void RotateAdminKey()
    {
        using var next = admin.OpenNext();
        SetKey(Setting.AdminKeyOf(proposer.Name), ClientClaim.Prove(proposer.Name, next.ForPossession(proposer.Name)));
    }

    /// <summary>
    /// Replaces the proposer's identity key with the one that waits beside <paramref name="keyFile"/>, or else with
    /// <paramref name="fresh"/>.
    /// </summary>
    public void RotateIdentityKey(string keyFile, KeyPair fresh)
    {
        // If an earlier rotation has taken effect, its key may still be in the "next" file. LoadCurrent moves that key
        // to the regular file, so that this rotation creates a fresh key.
        if (File.Exists(keyFile))
            KeyFile.LoadCurrent(keyFile, proposer.IdentityKey).Dispose();
        var path = ConfigFolder.NextOf(keyFile);
        using var waiting = File.Exists(path) ? KeyFile.Load(path) : null;
        RotateIdentityKey(ClientClaim.Prove(proposer.Name, waiting ?? fresh));
        SaveKey = waiting is null ? () => KeyFile.Save(path, fresh) : null;
    }

    /// <summary>Replaces the proposer's identity key with one that has signed the proposer's name.</summary>
    public void RotateIdentityKey(SignedName next)
    {
        if (proposer.IdentityKey == next.Key)
            throw new UsageException(
                $"That key is in use already. On the server, rename {ConfigFolder.NextOf(ConfigFolder.IdentityKey)} to {ConfigFolder.IdentityKey}, and run 'pbft keys identity' again."
            );
        SetKey(Setting.IdentityKeyOf(proposer.Name), next);
    }

    /// <exception cref="UsageException">There is no such member.</exception>
    public Member Require(string name) =>
        current.Find(name)
        ?? throw new UsageException(
            $"There is no member {name}. The members are {current.Settings[Setting.Members].Replace(",", ", ", StringComparison.Ordinal)}."
        );

    private void SetKey(string setting, SignedName proof)
    {
        Settings[setting] = $"{proof.Key}";
        Proofs[proof.Key.Fingerprint] = proof.Signature;
    }
}
