using System.CommandLine;
using System.Text;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Keys;
using OrleansPbft.Cryptography;

namespace OrleansPbft.ClientConsole.Verbs;

/// <summary>members: shows the members and the past epochs, and proposes changes of members and keys.</summary>
internal static class MembersVerb
{
    /// <summary>The keys of a member.</summary>
    private enum KeyKind
    {
        Voting,
        Identity,
        Admin,
    }

    public static Command Create(VerbContext context)
    {
        var member = new MemberOptions(context);
        var file = new Argument<FileInfo>("file") { Description = $"The new member's {ConfigFolder.Member}." };
        var name = new Argument<string>("member") { Description = "The member's name." };
        var address = new Argument<string>("address") { Description = "Its new address, as host:port." };
        var verb = new Command("members", "Show the members of a cluster, and propose to change them.")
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
                            Address = KeysVerb.AddressOf(parse.GetRequiredValue(address)),
                        }
                    ).Settings
                )
            ),
            CreateRotate(context, member),
            CreateHistory(context),
        };
        context.SetAction(verb, async (parse, cancelled) =>
        {
            var (_, current) = await MemberOptions.ConnectAsync(context, parse, cancelled);
            var document = MembersDocument.Of(current, [], history: null);
            var json = JsonSerializer.SerializeToNode(document, MembersJson.Default.MembersDocument)!.AsObject();
            foreach (var unused in (string[])["proposals", "history", "self", "inactive"])
                json.Remove(unused);
            return VerbResult.Done(
                [
                    $"cluster {document.ClusterId}, epoch {document.Epoch}: {document.Members.Length} members, of which {document.Quorum} must approve a change",
                    .. current.Members.SelectMany(KeyDescription.LinesOf),
                    .. document.Settings.Select(static one => $"{one.Key} = {one.Value}"),
                ],
                json
            );
        });
        return verb;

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

    private static Command CreateRotate(VerbContext context, MemberOptions member)
    {
        var kind = new Argument<KeyKind>("key") { Description = "Which key. Only the voting key needs no approval." };
        var verb = new Command("rotate", "Replace a key of your member. Run it where that key is.") { kind };
        member.AddTo(verb);
        context.SetAction(verb, async (parse, cancelled) =>
        {
            if (parse.GetValue(kind) != KeyKind.Voting)
                return await member.ProposeAsync(parse, draft => Rotate(draft, parse), cancelled);
            var answer = await SiloHttp.AskAsync(
                HttpMethod.Post,
                member.SiloOf(parse),
                MemberPaths.VotingKey,
                null,
                cancelled
            );
            var key = Encoding.UTF8.GetString(answer);
            return VerbResult.Done(
                [$"The voting key is {key} from the next epoch on, which begins now. The silo erases the old one."],
                new() { ["votingKey"] = key }
            );
        });
        return verb;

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

    private static Command CreateHistory(VerbContext context)
    {
        var verb = new Command("history", "Show what began each of the last epochs.");
        context.SetAction(verb, async (parse, cancelled) =>
        {
            var target = context.Options.TargetOf(parse);
            var document = target.Endpoint is { } silo
                ? SiloHttp.Read(
                    await SiloHttp.AskAsync(HttpMethod.Get, silo, MembersDocument.Path, null, cancelled),
                    MembersJson.Default.MembersDocument,
                    silo,
                    MembersDocument.Path
                )
                : Describe(
                    await EpochSources.FollowMembersAsync(
                        ClusterFile.Load(Path.Combine(target.Folder!, ConfigFolder.Cluster)),
                        cancelled
                    )
                );
            var history = document.History.Reverse().ToArray();
            return VerbResult.Done(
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
        return verb;

        static MembersDocument Describe(ClusterFile file) => MembersDocument.Of(file.Current, [], file);
    }
}
