using OrleansPbft.ClientConsole.Keys;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>
/// The commands of 'keys' that make a silo's private keys on its server. They need no network, and give out only public
/// keys with their proofs of possession, which the administrator signs on another machine.
/// </summary>
internal static class SiloKeyCommands
{
    public static Command CreateSilo(CommandContext context)
    {
        var command = new Command("silo", "On the server: make the silo's keys, and the public file for 'keys admin'.");
        var readSilo = KeysCommand.AddSilo(command);
        var output = command.AddRequired<DirectoryInfo>("--out", "folder", "The silo's new folder.");
        return context.WithAction(command, parse =>
        {
            var (name, address, listen, port) = readSilo(parse);
            var folder = parse.GetRequiredValue(output);
            KeyFolder.RequireEmpty(folder);
            using var keys = new NewMemberKeys(name, address) { ListenPort = listen };
            keys.SaveSilo(folder.FullName, port);
            var file = Path.Combine(folder.FullName, ConfigFolder.Silo);
            KeyFolder.WritePublic(file, keys.Silo.ToJson());
            return CommandOutput.Done(
                [
                    $"Take {file} to your administrator's machine, and run 'keys admin' with it. That must show these keys:",
                    $"  identity key {keys.IdentityKey.Fingerprint}",
                    $"  voting key   {keys.VotingKey.Fingerprint}",
                ],
                new { folder = folder.FullName, file }
            );
        });
    }

    public static Command CreateIdentity(CommandContext context)
    {
        var command = new Command(
            "identity",
            "On the server: make the next identity key, and print its line for 'members rotate identity --new-key'."
        );
        var member = new MemberOptions(context, command, signs: false);
        return context.WithAction(command, parse =>
        {
            var (name, path) = (member.NameOf(parse), Path.Combine(member.FolderOf(parse), ConfigFolder.IdentityKey));
            using var key = KeyFile.LoadOrCreate(ConfigFolder.NextOf(path));
            return Describe(name, key);
        });
    }

    public static Command CreateJournal(CommandContext context)
    {
        var command = new Command(
            "journal",
            "On the server: make a journal directory with a new voting key, and print its line for 'members declare-lost --new-key'."
        );
        var directory = command.AddArgument<string>(
            "directory",
            "The silo's journal directory, which is missing or empty."
        );
        var member = new MemberOptions(context, command, signs: false);
        return context.WithAction(command, parse =>
        {
            var (name, storage) = (member.NameOf(parse), new DirectoryStorage(parse.GetRequiredValue(directory)));
            MemberDirectory.RequireEmpty(storage);
            using var key = KeyPair.Create();
            MemberDirectory.Create(storage, key);
            return Describe(name, key);
        });
    }

    private static CommandOutput Describe(string member, KeyPair key)
    {
        var line = $"{ClientClaim.Prove(member, key)}";
        return CommandOutput.Done([line], new { key.PublicKey.Fingerprint, line });
    }
}
