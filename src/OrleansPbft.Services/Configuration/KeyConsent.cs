using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft;

/// <summary>
/// A key's signed statement that one organisation may name it and list it. Without that, a rival could claim the key
/// first, and then revoke it.
/// </summary>
/// <remarks>A consent is not secret, does not expire, and names no cluster. So use a key in only one cluster.</remarks>
/// <example>
/// <code>
/// var text = KeyConsent.Create(KeyFile.LoadOrCreate("ada.pem"), "bank").ToString(); // Ada sends this to her bank
/// await authority.EnrollAsync(KeyConsent.Parse(text), "ada@bank", ["teller"]);
/// </code>
/// </example>
public sealed class KeyConsent
{
    private readonly SignedName _signed;

    private KeyConsent(SignedName signed) => _signed = signed;

    /// <summary>The id of the key that consents.</summary>
    public ClientId Client => _signed.Key.ClientId;

    /// <summary>A domain, or the name of a member or of another client in the cluster file.</summary>
    public string Organisation => _signed.Name;

    /// <summary>Signs a consent. That needs no connection.</summary>
    /// <param name="key">The key that consents.</param>
    /// <param name="organisation">The <see cref="Organisation"/>: 1 to 64 letters, digits, dots, dashes and underscores.</param>
    /// <returns>The consent.</returns>
    /// <exception cref="ArgumentException">An argument is null, or the organisation's name is malformed.</exception>
    public static KeyConsent Create(KeyPair key, string organisation)
    {
        ArgumentNullException.ThrowIfNull(key);
        return Of(key.PublicKey, organisation, statement => statement.Sign(key));
    }

    internal static KeyConsent Of(PublicKey key, string organisation, Func<SigningInput, byte[]> sign)
    {
        ArgumentNullException.ThrowIfNull(organisation);
        return IClientList.IsName(organisation)
            ? new(new(organisation, key, sign(SigningInput.Consent(organisation))))
            : throw new ArgumentException($"An organisation's name has {IClientList.NameRule}.", nameof(organisation));
    }

    /// <summary>Reads what <see cref="ToString"/> or <c>pbft keys consent</c> has written.</summary>
    /// <returns>The consent. Only the replicas verify its signature.</returns>
    /// <exception cref="FormatException">The text is not a consent.</exception>
    public static KeyConsent Parse(string text) =>
        TryParse(text, out var consent)
            ? consent
            : throw new FormatException("The text is not a key's consent, as 'pbft keys consent' prints it.");

    /// <summary>Formats the consent as one word.</summary>
    /// <returns>The organisation, the public key and the signature, with colons. The last two have 128 hexadecimal digits each.</returns>
    public override string ToString() => _signed.ToString();

    internal static bool TryParse(string? text, [NotNullWhen(true)] out KeyConsent? consent)
    {
        consent = SignedName.TryParse(text) is { } signed && IClientList.IsName(signed.Name) ? new(signed) : null;
        return consent is not null;
    }

    /// <summary>Verifies that a key has consented to an organisation. The caller charges for one signature.</summary>
    /// <exception cref="OperationRejectedException">The text does not prove that.</exception>
    internal static void Require(string? text, ClientId client, string organisation)
    {
        if (
            !TryParse(text, out var consent)
            || consent.Client != client
            || !SigningInput.Consent(organisation).IsSignedBy(consent._signed.Key, consent._signed.Signature)
        )
            throw new OperationRejectedException(
                $"The key {client} has not consented to {organisation}. Its holder runs 'pbft keys consent FILE {organisation}', or KeyConsent.Create. "
                    + "Give the result to the console in place of the client, or to EnrollAsync."
            );
    }
}
