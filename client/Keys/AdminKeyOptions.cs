using OrleansPbft.ClientConsole.Commands;

namespace OrleansPbft.ClientConsole.Keys;

/// <summary>The options of every command that signs with an <see cref="AdminKey"/>.</summary>
internal sealed class AdminKeyOptions(CommandContext context, Command command)
{
    private readonly Option<string?> _file = command.AddOption<string?>(
        "--admin-key",
        "file",
        $"Your administrator's private key, which may be encrypted, or the public key of --signer. By default {ConfigFolder.AdminKey} in your member's folder."
    );
    private readonly Option<string?> _signer = command.AddOption<string?>(
        "--signer",
        "program",
        "The program that signs if the administrator's key file has only a public key."
    );
    private readonly Option<string?> _passphraseFile = command.AddOption<string?>(
        "--passphrase-file",
        "file",
        $"A file with the passphrase of an encrypted administrator's key. By default {AdminKeyAccess.Variable} in the environment, or else you are asked."
    );

    public string? FileOf(ParseResult parse) => parse.GetValue(_file);

    /// <summary>Opens the key that a new member is to have; null if the command is to make one.</summary>
    /// <exception cref="UsageException">There is a signer, but not its public key.</exception>
    public AdminKey? OpenGiven(ParseResult parse, CancellationToken cancelled) =>
        FileOf(parse) is { } given ? new(given, AccessOf(parse, cancelled))
        : parse.GetValue(_signer) is null ? null
        : throw new UsageException($"Name the signer's public key with --admin-key. {AdminKey.Manual}");

    public AdminKeyAccess AccessOf(ParseResult parse, CancellationToken cancelled) =>
        new(context, parse.GetValue(_signer), parse.GetValue(_passphraseFile), cancelled);
}
