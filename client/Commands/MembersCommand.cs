using System.CommandLine;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Keys;
using OrleansPbft.Core;
using OrleansPbft.Cryptography;
using OrleansPbft.Journal;
using OrleansPbft.Journal.Storage;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>members: shows the members and the past epochs, and proposes changes of members and keys.</summary>
internal static class MembersCommand
{
    /// <summary>The keys of a member.</summary>
    private enum KeyKind
    {
        Voting,
        Identity,
        Admin,
    }

    public static Command Create(CommandContext context)
    {
        var member = new MemberOptions(context);
        var file = new Argument<FileInfo>("file") { Description = $"The new member's {ConfigFolder.Member}." };
        var name = new Argument<string>("member") { Description = "The member's name." };
        var address = new Argument<string>("address") { Description = "Its new address, as host:port." };
        var command = new Command("members", "Show the members of a cluster, and propose to change them.")
        {
            Proposing(new("add", "Propose a new member.") { file }, (draft, parse) => draft.Add(FileOf(parse))),
            Proposing(new("remove", "Propose to remove a member.") { name }, (draft, parse) =>
                draft.Remove(parse.GetRequiredValue(name))
            ),
            Proposing(new("replace", "Propose a new member in place of one.") { name, file }, (draft, parse) =>
            {
                draft.Add(FileOf(parse));
                draft.Remove(parse.GetRequiredValue(name));
            }),
            Proposing(new("move", "Propose another address for a member.") { name, address }, (draft, parse) =>
                draft.Set(
                    (
                        draft.Require(parse.GetRequiredValue(name)) with
                        {
                            Address = KeysCommand.AddressOf(parse.GetRequiredValue(address)),
                        }
                    ).Settings
                )
            ),
            CreateRotate(context, member),
            CreateDeclareLost(context, member),
            CreateHistory(context),
        };
        context.SetAction(command, async (parse, cancelled) =>
        {
            var (_, current) = await MemberOptions.ConnectAsync(context, parse, cancelled);
            var document = MembersDocument.Of(current, [], history: null);
            var json = JsonSerializer.SerializeToNode(document, MembersJson.Default.MembersDocument)!.AsObject();
            foreach (var unused in (string[])["proposals", "history", "self", "inactive"])
                json.Remove(unused);
            return CommandOutput.Done(
                [
                    $"cluster {document.ClusterId}, epoch {document.Epoch}: {document.Members.Length} members, of which {document.Quorum} must approve a change",
                    .. current.Members.SelectMany(KeyDescription.LinesOf),
                    .. document.Settings.Select(static one => $"{one.Key} = {one.Value}"),
                ],
                json
            );
        });
        return command;

        MemberFile FileOf(ParseResult parse) => MemberFile.Load(parse.GetRequiredValue(file).FullName);

        Command Proposing(Command command, Action<ProposalDraft, ParseResult> change)
        {
            member.AddTo(command);
            context.SetAction(command, (parse, cancelled) =>
                member.ProposeAsync(parse, draft => change(draft, parse), cancelled)
            );
            return command;
        }
    }

    private static Command CreateRotate(CommandContext context, MemberOptions member)
    {
        var kind = new Argument<KeyKind>("key") { Description = "Which key. Only the voting key needs no approval." };
        var command = new Command("rotate", "Replace a key of your member. Run it where that key is.") { kind };
        member.AddTo(command);
        context.SetAction(command, async (parse, cancelled) =>
        {
            if (parse.GetValue(kind) != KeyKind.Voting)
                return await member.ProposeAsync(parse, draft => Rotate(draft, parse), cancelled);
            var silo = member.SiloOf(parse);
            var key = await member.RenewVotingKeyAsync(
                parse,
                async self =>
                {
                    var path = $"{MemberPaths.VotingKey}?replaces={self.VotingKey.Fingerprint}";
                    var answer = await SiloHttp.AskAsync(HttpMethod.Post, silo, path, null, cancelled);
                    return SiloHttp.Read(answer, EpochJson.Default.ProvenKey, silo, path);
                },
                cancelled
            );
            return CommandOutput.Done(
                [$"The voting key is {key} from the next epoch on, which begins now. The silo erases the old one."],
                new() { ["votingKey"] = key }
            );
        });
        return command;

        void Rotate(ProposalDraft draft, ParseResult parse)
        {
            if (parse.GetValue(kind) == KeyKind.Admin)
                draft.Rotate(Setting.AdminKeyOf(draft.Proposer.Name), member.AdminKeyOf(parse));
            else
                draft.Rotate(
                    Setting.IdentityKeyOf(draft.Proposer.Name),
                    Path.Combine(member.FolderOf(parse), ConfigFolder.IdentityKey)
                );
        }
    }

    private static Command CreateDeclareLost(CommandContext context, MemberOptions member)
    {
        var journal = new Option<string?>("--journal")
        {
            Description = "Where to make the new journal directory. By default where your folder's settings say.",
            HelpName = "directory",
        };
        var command = new Command(
            "declare-lost",
            "Give up your member's journal for good, and make a new journal directory with a new voting key."
        )
        {
            journal,
        };
        member.AddTo(command);
        context.SetAction(command, async (parse, cancelled) =>
        {
            var storage = new DirectoryStorage(parse.GetValue(journal) ?? member.JournalDirectoryOf(parse));
            MemberDirectory.RequireUnused(storage);
            var key = await member.RenewVotingKeyAsync(parse, CreateAsync, cancelled);
            return CommandOutput.Done(
                [
                    $"The voting key is {key} from the next epoch on, which begins now. The old journal can never vote again.",
                    $"Start the silo with {storage.Name}, and it fetches the state. If it runs elsewhere, move that directory there, and keep no copy.",
                ],
                new() { ["votingKey"] = key, ["journal"] = storage.Name }
            );

            // Always a new key, because a copy of one that is there may have voted.
            async Task<ProvenKey> CreateAsync(Member self)
            {
                await RequireStoppedAsync(context.Options.TargetOf(parse), self.Name, cancelled);
                using var created = KeyPair.Create();
                MemberDirectory.Create(storage, created);
                return ProvenKey.Of(self.Name, created);
            }
        });
        return command;
    }

    /// <summary>Refuses to take the key from a replica that works. In a federation, nobody else can answer for it.</summary>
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
            return; // the silo of another member of an Orleans cluster need not tell
        }

        var state = status.Replicas.FirstOrDefault(one => one.Member == member)?.State;
        if (state is nameof(ReplicaCondition.Normal) or nameof(ReplicaCondition.ViewChanging))
            throw new UsageException(
                $"The replica of {member} is running, so it has its journal. Nothing was changed. To give that up anyway, stop its silo first. "
                    + "For a new key only, run 'members rotate voting'."
            );
    }

    private static Command CreateHistory(CommandContext context)
    {
        var command = new Command("history", "Show what began each of the last epochs.");
        context.SetAction(command, async (parse, cancelled) =>
        {
            var target = context.Options.TargetOf(parse);
            var document = target.Endpoint is { } silo
                ? SiloHttp.Read(
                    await SiloHttp.AskAsync(HttpMethod.Get, silo, MembersDocument.Path, null, cancelled),
                    MembersJson.Default.MembersDocument,
                    silo,
                    MembersDocument.Path
                )
                : Describe(await target.FetchHistoryAsync(cancelled));
            var history = document.History.Reverse().ToArray();
            return CommandOutput.Done(
                history
                    .SelectMany(static one =>
                        one.Changes.Select(static line => $"  {line}")
                            .Prepend(
                                $"epoch {one.Epoch} from n{one.Sequence}, {one.Time:u}, signed by {string.Join(", ", one.Signers)}"
                            )
                    )
                    .DefaultIfEmpty("Nothing has changed since the cluster was founded."),
                new() { ["epochs"] = JsonSerializer.SerializeToNode(history, MembersJson.Default.EpochDocumentArray) }
            );
        });
        return command;

        static MembersDocument Describe(ClusterFile file) => MembersDocument.Of(file.Current, [], file);
    }
}
