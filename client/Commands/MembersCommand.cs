using OrleansPbft.ClientConsole.Keys;
using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>members: shows the members and the past epochs, and proposes changes of members and keys.</summary>
internal static class MembersCommand
{
    public static Command Create(CommandContext context)
    {
        var command = new Command("members", "Show the members; propose and approve changes.")
        {
            CreateAdd(context),
            CreateRemove(context),
            CreateReplace(context),
            CreateMove(context),
            ProposalCommands.CreatePropose(context),
            ProposalCommands.CreateList(context),
            ProposalCommands.CreateApprove(context),
            ProposalCommands.CreateWithdraw(context),
            CreateRotate(context),
            CreateDeclareLost(context),
            CreateHistory(context),
        };
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var (_, current) = await MemberOptions.ConnectAsync(context, parse, cancelled);
            var document = MembersDocument.Of(current, [], history: null);
            return CommandOutput.Done(
                [
                    $"cluster {document.ClusterId}, epoch {document.Epoch}: {document.Members.Length} members, of which {document.Quorum} must approve a change",
                    .. current.Members.SelectMany(KeyDescription.LinesOf),
                    .. document.Settings.Select(static setting => $"{setting.Key} = {setting.Value}"),
                ],
                new
                {
                    document.ClusterId,
                    document.Epoch,
                    document.Quorum,
                    document.Members,
                    document.Settings,
                }
            );
        });
    }

    private static Command CreateAdd(CommandContext context)
    {
        var command = new Command("add", "Propose a new member.");
        var file = AddFile(command);
        return new MemberOptions(context, command).WithProposal(
            (edit, parse) => edit.Add(MemberFile.Load(parse.GetRequiredValue(file).FullName))
        );
    }

    private static Command CreateRemove(CommandContext context)
    {
        var command = new Command("remove", "Propose to remove a member.");
        var name = AddName(command);
        return new MemberOptions(context, command).WithProposal((edit, parse) => edit.Remove(parse.GetValue(name)!));
    }

    private static Command CreateReplace(CommandContext context)
    {
        var command = new Command("replace", "Propose a new member in place of one.");
        var (name, file) = (AddName(command), AddFile(command));
        return new MemberOptions(context, command).WithProposal(
            (edit, parse) =>
            {
                edit.Add(MemberFile.Load(parse.GetRequiredValue(file).FullName));
                edit.Remove(parse.GetRequiredValue(name));
            }
        );
    }

    private static Command CreateMove(CommandContext context)
    {
        var command = new Command("move", "Propose another address for a member.");
        var name = AddName(command);
        var address = command.AddArgument<string>("address", "Its new address, as host:port.");
        return new MemberOptions(context, command).WithProposal(
            (edit, parse) =>
            {
                var member = edit.Require(parse.GetRequiredValue(name));
                edit.Set((member with { Address = KeysCommand.AddressOf(parse.GetRequiredValue(address)) }).Settings);
            }
        );
    }

    private static Argument<string> AddName(Command command) =>
        command.AddArgument<string>("member", "The member's name.");

    private static Argument<FileInfo> AddFile(Command command) =>
        command.AddArgument<FileInfo>("file", $"The new member's {ConfigFolder.Member}.");

    private static Command CreateRotate(CommandContext context)
    {
        var command = new Command("rotate", "Replace a key of your member.");
        var kind = command.AddArgument<string>("key", "voting, identity or admin. Only the first needs no approval.");
        kind.AcceptOnlyFromAmong("voting", "identity", "admin");
        var newKey = command.AddOption<string?>(
            "--new-key",
            "line",
            "For identity: what 'keys identity' has printed on the server."
        );
        var member = new MemberOptions(context, command);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            if (parse.Has(newKey) && parse.GetValue(kind) != "identity")
                throw new UsageException("--new-key is only for the identity key.");
            if (parse.GetValue(kind) == "admin")
                return await member.ProposeAsync(parse, static (edit, _) => edit.RotateAdminKey(), cancelled);
            if (parse.GetValue(kind) == "identity")
            {
                if (member.NewKeyOf(parse, newKey, "keys identity") is { } next)
                    return await member.ProposeAsync(parse, (edit, _) => edit.RotateIdentityKey(next), cancelled);
                using var fresh = KeyPair.Create();
                var file = Path.Combine(member.FolderOf(parse), ConfigFolder.IdentityKey);
                return await member.ProposeAsync(parse, (edit, _) => edit.RotateIdentityKey(file, fresh), cancelled);
            }

            var silo = member.SiloOf(parse);
            var key = await member.RenewVotingKeyAsync(
                parse,
                async self =>
                {
                    var path = $"{MemberPaths.VotingKey}?replaces={self.VotingKey.Fingerprint}";
                    try
                    {
                        var answer = await SiloHttp.AskAsync(HttpMethod.Post, silo, path, null, cancelled);
                        return SiloHttp.Read(answer, EpochJson.Answers.ProvenKey, silo, path);
                    }
                    catch (PbftConnectionException failure)
                        when (failure.InnerException
                                is HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError } cause
                        )
                    {
                        throw SiloHttp.Failure(
                            $"Your silo does not answer at {silo}. Name its HTTP API with --endpoint. See 'pbft docs deployment connect-the-administrator'. {cause.Message}",
                            cause
                        );
                    }
                },
                cancelled
            );
            return CommandOutput.Done(
                [$"The voting key is {key} from the next epoch on, which begins now. The silo erases the old one."],
                new { votingKey = key }
            );
        });
    }

    private static Command CreateDeclareLost(CommandContext context)
    {
        var command = new Command(
            "declare-lost",
            "Give up your member's journal for good, and make a new journal directory with a new voting key."
        );
        var journal = command.AddOption<string?>(
            "--journal",
            "directory",
            "Where to make the new journal directory. By default where your folder's settings say."
        );
        var newKey = command.AddOption<string?>(
            "--new-key",
            "line",
            "What 'keys journal' has printed on the server. Then no directory is made here."
        );
        var member = new MemberOptions(context, command);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            if (parse.Has(journal) && parse.Has(newKey))
                throw new UsageException("--new-key names a directory that the server has made. Leave out --journal.");
            var given = member.NewKeyOf(parse, newKey, "keys journal");
            var storage = given is null
                ? new DirectoryStorage(parse.GetValue(journal) ?? member.JournalDirectoryOf(parse))
                : null;
            if (storage is not null)
                MemberDirectory.RequireEmpty(storage);
            await context.Io.ConfirmAsync(
                "Your member's journal can never vote again after this. A silo that does not answer may still have it, so check on its server that it is lost.",
                cancelled
            );
            using var created = KeyPair.Create();
            var key = await member.RenewVotingKeyAsync(parse, CreateAsync, cancelled, () =>
            {
                if (storage is null)
                    return;
                MemberDirectory.RequireEmpty(storage); // a second attempt may have succeeded while the signer waited
                MemberDirectory.Create(storage, created);
            });
            return CommandOutput.Done(
                [
                    $"The voting key is {key} from the next epoch on, which begins now. The old journal can never vote again.",
                    storage is null
                        ? "Start the silo, and it fetches the state."
                        : $"Start the silo with {storage.Name}, and it fetches the state. If it runs elsewhere, move that directory there, and keep no copy.",
                ],
                new { votingKey = key, journal = storage?.Name }
            );

            async Task<ProvenKey> CreateAsync(Member self)
            {
                await RequireStoppedAsync(context.Options.TargetOf(parse), self.Name, cancelled);
                return given is null ? ProvenKey.Of(self.Name, created) : new($"{given.Key}", given.Signature);
            }
        });
    }

    /// <summary>
    /// Guards the command that declares a replica's journal lost. Throws if the member's replica reports that it is
    /// running, because a running replica still has its journal.
    /// </summary>
    private static async Task RequireStoppedAsync(ClusterTarget target, string member, CancellationToken cancelled)
    {
        StatusDocument status;
        try
        {
            using var keys = target.CreateKeys();
            status = await target.FetchStatusAsync(keys, cancelled);
        }
        catch (PbftRefusedException)
        {
            return; // in an Orleans cluster, another member's silo may refuse to show its status
        }

        var own = status.Replicas.FirstOrDefault(replica => replica.Member == member);
        if (own is { State: FederationStatus.Unreachable } && status.IsHeard(own))
            throw new UsageException(
                $"The replica of {member} cannot be reached from here, but its peers hear it, so its journal is not lost. Nothing was changed. "
                    + "If its silo has just stopped, try again in 5 s."
            );
        if (own?.State is nameof(ReplicaCondition.Normal) or nameof(ReplicaCondition.ViewChanging))
            throw new UsageException(
                $"The replica of {member} is running, so its journal is not lost. Nothing was changed. To give the journal up anyway, stop its silo first. "
                    + "For a new key only, run 'members rotate voting'."
            );
    }

    private static Command CreateHistory(CommandContext context)
    {
        var command = new Command("history", "Show the change that started each recent epoch.");
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var target = context.Options.TargetOf(parse);
            var document = target.Endpoint is { } silo
                ? await SiloHttp.GetAsync(silo, MembersDocument.Path, MembersJson.Default.MembersDocument, cancelled)
                : Describe(await target.FetchHistoryAsync(cancelled));
            var history = document.History.Reverse().ToArray();
            return CommandOutput.Done(
                history
                    .SelectMany(static epoch =>
                        epoch
                            .Changes.Select(static line => $"  {line}")
                            .Prepend(
                                $"epoch {epoch.Epoch} from n{epoch.Sequence}, {epoch.Time:u}, signed by {string.Join(", ", epoch.Signers)}"
                            )
                    )
                    .DefaultIfEmpty("Nothing has changed since the cluster was founded."),
                new { epochs = history }
            );
        });

        static MembersDocument Describe(ClusterFile file) => MembersDocument.Of(file.Current, [], file);
    }
}
