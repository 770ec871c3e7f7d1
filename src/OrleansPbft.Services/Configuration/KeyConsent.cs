namespace OrleansPbft;

/// <summary>
/// A key's signed statement that it may get one name, and that this name's domain may list it. Without that, a rival
/// could claim the key first, and a customer could pass off another's key as her own.
/// </summary>
/// <remarks>A consent is not secret, does not expire, and names no cluster. So use a key in only one cluster.</remarks>
/// <example>
/// <code>
/// var text = KeyConsent.Create(KeyFile.LoadOrCreate("ada.pem"), "ada@bank").ToString(); // Ada sends this to her bank
/// await authority.EnrollClientAsync(KeyConsent.Parse(text), "ada@bank", ["teller"]);
/// </code>
/// </example>
public sealed class KeyConsent
{
    internal const string NameRule =
        $"A key consents to its whole name, such as ada@bank, or to an organisation, which has {IClientList.NameRule}.";

    private readonly SignedName _signed;

    private KeyConsent(SignedName signed) => _signed = signed;

    /// <summary>The id of the key that consents.</summary>
    public ClientId Client => _signed.Key.ClientId;

    /// <summary>The name that the key may get, or the organisation that may only list the key.</summary>
    public string Name => _signed.Name;

    /// <summary>Signs a consent. That needs no connection.</summary>
    /// <param name="key">The key that consents.</param>
    /// <param name="name">
    /// The whole name, such as <c>ada@bank</c>. The imported name <c>ada</c> of that domain is written <c>ada@@bank</c>.
    /// For a key that is only listed, a domain will do, or the name of a member or of another client in the cluster file.
    /// </param>
    /// <returns>The consent.</returns>
    /// <exception cref="ArgumentException">An argument is null, or the name is malformed.</exception>
    public static KeyConsent Create(KeyPair key, string name)
    {
        ArgumentNullException.ThrowIfNull(key);
        return Of(key.PublicKey, name, statement => statement.Sign(key));
    }

    internal static KeyConsent Of(PublicKey key, string name, Func<SigningInput, byte[]> sign)
    {
        ArgumentNullException.ThrowIfNull(name);
        return IsName(name)
            ? new(new(name, key, sign(SigningInput.Consent(name))))
            : throw new ArgumentException(NameRule, nameof(name));
    }

    /// <summary>Reads what <see cref="ToString"/> or <c>pbft keys consent</c> has written.</summary>
    /// <returns>The consent. Only the replicas verify its signature.</returns>
    /// <exception cref="FormatException">The text is not a consent.</exception>
    public static KeyConsent Parse(string text) =>
        TryParse(text?.Trim(), out var consent)
            ? consent
            : throw new FormatException("The text is not a key's consent, as 'pbft keys consent' prints it.");

    /// <summary>Formats the consent as one line.</summary>
    /// <returns>The name, the public key and the signature, with colons. The last two have 128 hexadecimal digits each.</returns>
    public override string ToString() => _signed.ToString();

    internal static bool TryParse(string? text, [NotNullWhen(true)] out KeyConsent? consent)
    {
        consent = SignedName.TryParse(text) is { } signed && IsName(signed.Name) ? new(signed) : null;
        return consent is not null;
    }

    internal static bool IsName(string name) =>
        name.Split('@') switch
        {
            [var organisation] => IClientList.IsName(organisation),
            [_, var domain] => UserName.IsValid(name) && Domain.IsName(domain),
            [var imported, "", var domain] => Domain.IsRole(imported) && Domain.IsName(domain),
            _ => false,
        };

    /// <summary>Verifies that a key may be listed by an organisation. The caller charges for one signature.</summary>
    /// <inheritdoc cref="Require" path="/exception"/>
    internal static void RequireForListing(string? text, ClientId client, string organisation) =>
        Require(
            text,
            client,
            TryParse(text, out var consent) && consent.Name.Split('@')[^1] == organisation ? consent.Name : organisation
        );

    /// <summary>Verifies that a key has consented to exactly this name. The caller charges for one signature.</summary>
    /// <exception cref="OperationRejectedException">The text does not prove that.</exception>
    internal static void Require(string? text, ClientId client, string name)
    {
        if (
            !TryParse(text, out var consent)
            || consent.Client != client
            || !SigningInput.Consent(name).IsSignedBy(consent._signed.Key, consent._signed.Signature)
        )
            throw BuiltInError.Reject("consent-missing", client, name);
    }
}
